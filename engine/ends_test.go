package engine_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// lateCatalog hears of a change only when it is asked to confirm a stream.
type lateCatalog struct {
	engine.Directory // its other methods are not called
	change           func() error
	far, dropped     bool
}

func (c lateCatalog) IsNear(replication.NodeID) bool                      { return !c.far }
func (lateCatalog) Version() replication.EntryID                          { return 0 }
func (c lateCatalog) IsDropped(replication.StreamID) bool                 { return c.dropped }
func (c lateCatalog) Confirm(context.Context, replication.StreamID) error { return c.change() }

// A node forgets all it knows of a stream that is dropped. A read that has found the end just before must not then
// take the stream for empty.
func TestDropDuringSlowSearch(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(0, engine.Wait, long), 3)
		f.Lose(func(e replication.Envelope) bool { _, asks := e.Msg.(replication.AskEnd); return asks })
		reader, dropped := f.Nodes[2].Engine, false
		reader.Ends.Use(lateCatalog{change: func() error {
			dropped = true
			return reader.Replicas.Delete(stream)
		}})
		end, err := reader.Ends.Find(t.Context(), engine.Fresh, engine.Target{Stream: stream, Config: f.config})
		if !dropped || err != nil || end.Commit != 3 {
			t.Errorf("dropped: %v; the stream ends at %d, want 3: %v", dropped, end.Commit, err)
		}
	})
}

// appendUnannounced appends three entries on the first node, and hides the last commit from the others.
func (f *fixture) appendUnannounced() {
	c := f.claim(0, engine.Wait, long)
	c.NoteInformed()
	f.Lose(func(e replication.Envelope) bool {
		m, ok := e.Msg.(replication.Append)
		return ok && m.Commit == 3 && e.To != f.Nodes[0].Peer.ID
	})
	f.mustAppend(c, 3)
}

// The writer's node forgets its last commit too, as it does in a recovery, and perhaps before the catalog shows why.
// It must then neither settle for a member that is behind, nor confirm that commit without a majority.
func TestDropDuringSearchOfWriter(t *testing.T) {
	for name, test := range map[string]struct {
		level         engine.Consistency
		cutOff, shown bool
	}{
		"fresh":         {level: engine.Fresh},
		"nearby":        {level: engine.Nearby},
		"cut off":       {level: engine.Fresh, cutOff: true},
		"fresh, shown":  {level: engine.Fresh, cutOff: true, shown: true},
		"nearby, shown": {level: engine.Nearby, cutOff: true, shown: true},
	} {
		t.Run(name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				f := newFixture(t, 3)
				f.appendUnannounced()
				writer := f.Nodes[0]
				writer.Engine.Ends.Use(lateCatalog{far: true, dropped: test.shown, change: func() error { return nil }})
				var asked atomic.Bool // until then the members cannot find the commit by themselves
				f.Lose(func(e replication.Envelope) bool {
					switch e.Msg.(type) {
					case replication.AskEnd, replication.Probe:
						asked.CompareAndSwap(false, e.From == writer.Peer.ID)
					}
					return test.cutOff || !asked.Load()
				})
				search := writer.Engine.Ends.Ask(test.level, engine.Target{Stream: stream, Config: f.config})[0]
				if err := writer.Engine.Replicas.Delete(stream); err != nil {
					t.Fatal(err)
				}
				switch end, err := search.Await(t.Context()); {
				case test.shown:
					wantKind(t, err, engine.KindNoStream)
				case test.cutOff:
					wantKind(t, err, engine.KindNoQuorum)
				case err != nil || end.Commit != 3 || !asked.Load():
					t.Errorf("asked: %v; the stream ends at %d, want 3: %v", asked.Load(), end.Commit, err)
				}
			})
		})
	}
}

// emptyArchive calls resolved whenever a read has found the end of a stream.
type emptyArchive struct {
	engine.Archive // its other methods are not called
	resolved       func()
}

func (a emptyArchive) Resolve(_ context.Context, _ replication.StreamID, local replication.EntryID) (engine.Archived, error) {
	a.resolved()
	return engine.Archived{First: local}, nil
}

// A Recent read must not miss an append of its own node, if a drop comes just after the node has learned of that append.
// If the catalog shows the drop, the read must say so.
func TestDropDuringRecentRead(t *testing.T) {
	for name, shown := range map[string]bool{"shown": true, "not shown": false} {
		t.Run(name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				f := newFixture(t, 4, 0, 1, 2)
				f.appendUnannounced()
				reader := f.Nodes[3].Engine
				reader.Acknowledge(stream, 0, 3)
				reader.PassOver(f.Nodes[1].Peer.ID) // so that it learns the commit from the first node, and they stay behind
				reader.PassOver(f.Nodes[2].Peer.ID)
				reader.Ends.Use(lateCatalog{dropped: shown})
				reader.Tiers.Use(emptyArchive{resolved: sync.OnceFunc(func() {
					f.Nodes[0].Stop()
					f.Lose(nil)
					_ = reader.Replicas.Delete(stream)
				})})
				if b, err := reader.Bounds(t.Context(), stream, f.config); shown {
					wantKind(t, err, engine.KindNoStream)
				} else if err != nil || b.Commit != 3 {
					t.Errorf("the stream ends at %d, want 3: %v", b.Commit, err)
				}
			})
		})
	}
}
