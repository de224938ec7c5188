package engine_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// moment is enough simulated time for some round trips and syncs.
const moment = 10 * time.Millisecond

// appendUnread appends until the writer holds back its last commit from a node.
func (f *fixture) appendUnread(c *engine.Claim, node int) {
	f.t.Helper()
	for range 100 {
		<-time.After(50 * time.Millisecond)
		f.mustAppend(c, 1)
		<-time.After(moment)
		if b, _ := f.Nodes[node].Engine.Known(stream); b.Commit < c.Commit() {
			return
		}
	}
	f.t.Fatal("a replica without readers is told of every commit")
}

// The first read of a replica that had no readers must see what is committed, and must not wait for the writer's timer.
func TestReadAfterDelayedCommit(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		for range 3 { // only the first read asks a majority anyway
			f.appendUnread(c, 1)
			began := time.Now()
			f.readsAll(int(c.Commit()), 1)
			if waited := time.Since(began); waited > moment {
				t.Errorf("the read waits for %v of simulated time", waited)
			}
		}
	})
}

// A reader that waits must hear of a commit at once, however long it has waited.
func TestWaitingReaderGetsCommits(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, time.Second)
		f.appendUnread(c, 1)
		woken, last := make(chan error, 1), c.Commit()
		go func() {
			_, err := f.Nodes[1].Engine.WaitCommit(f.ctx, stream, f.config, last)
			woken <- err
		}()
		<-time.After(14 * time.Second)
		f.mustAppend(c, 1)
		<-time.After(moment)
		if len(woken) == 0 {
			t.Error("the reader still waits")
		}
		if err := <-woken; err != nil {
			t.Error(err)
		}
	})
}

// A read must see the last entries of a writer that was fenced while it delayed their commit.
func TestReadAfterDelayedCommitIsLost(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, time.Second)
		f.readsAll(0, 1) // so that its knowledge is complete
		f.appendUnread(c, 1)
		forced := make(chan error)
		go func() {
			_, err := f.tryClaim(2, engine.Force, long)
			forced <- err
		}()
		<-time.After(moment)
		f.readsAll(int(c.Commit()), 1)
		if err := <-forced; err != nil {
			t.Error(err)
		}
	})
}
