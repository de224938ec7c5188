package engine_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
)

// A crash during the move of a void copy leaves a part of it under another key. That is no damage, and a read
// of the copy must not take the part for the whole.
func TestMoveOfVoidCopyIsCutShort(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		n := f.Nodes[0]
		f.mustAppendGroups(f.claim(0, engine.Wait, time.Second), 100)
		entries := f.entriesOf(stream, f.config)
		log, _, err := n.Store.Load(stream)
		if err != nil {
			t.Fatal(err)
		}
		const moved = stream | 1<<56
		pending, err := n.Store.Apply([]replication.Write{{Stream: moved, State: &log.State, Entries: entries[:2]}}, true)
		if err != nil {
			t.Fatal(err)
		}
		if err := pending.Wait(); err != nil || entries[1].GroupEnd {
			t.Fatalf("no part that ends within a group is stored: %v", err)
		}
		n.Stop()
		n.Start()
		if err := n.Engine.Replicas.Void(stream, 2); err != nil {
			t.Fatal(err)
		}
		if got, err := f.tryRead(0, engine.ReadRequest{Local: true, Aside: true}, 1, 100); got != 100 || err != nil {
			t.Errorf("a read of the copy returns %d of 100 entries: %v", got, err)
		}

		v, err := n.Store.Verify(moved, store.Bookmark{})
		if err != nil {
			t.Fatal(err)
		}
		if _, found, done, err := v.Step(1 << 20); found != nil || !done || err != nil {
			t.Errorf("the check of the part finds %v: %v", found, err)
		}
	})
}
