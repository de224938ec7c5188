package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// lateCatalog hears of a change only when it is asked to confirm a stream.
type lateCatalog struct {
	engine.Directory // its other methods are not called
	change           func() error
	dropped          bool
}

func (lateCatalog) IsNear(replication.NodeID) bool                        { return true }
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

// The writer's node must not settle for the commit of a member that has not heard of the last one.
func TestDropDuringSearchOfWriter(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c, writer := f.claim(0, engine.Wait, long), f.Nodes[0]
		c.NoteInformed()
		f.Lose(func(e replication.Envelope) bool {
			m, ok := e.Msg.(replication.Append)
			return ok && m.Commit == 3 && e.To != writer.Peer.ID
		})
		f.mustAppend(c, 3)
		f.Lose(func(e replication.Envelope) bool { return e.To != writer.Peer.ID }) // nor may they find it out
		search := writer.Engine.Ends.Ask(engine.Fresh, engine.Target{Stream: stream, Config: f.config})[0]
		if err := writer.Engine.Replicas.Delete(stream); err != nil {
			t.Fatal(err)
		}
		if end, err := search.Await(t.Context()); err != nil || end.Commit != 3 {
			t.Errorf("the stream ends at %d, want 3: %v", end.Commit, err)
		}
	})
}

// Nor must a Recent read that waits for an append of its own node.
func TestDropDuringRecentRead(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		f.mustAppend(f.claim(0, engine.Wait, long), 2)
		reader := f.Nodes[3].Engine
		reader.Acknowledge(stream, 0, 3)
		reader.Ends.Use(lateCatalog{dropped: true})
		time.AfterFunc(moment, func() { _ = reader.Replicas.Delete(stream) })
		_, err := reader.Bounds(t.Context(), stream, f.config)
		wantKind(t, err, engine.KindNoStream)
	})
}
