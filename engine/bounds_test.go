package engine_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A node whose disk hangs must read what the others have acknowledged, also to its own writer.
func TestReadWithHungDisk(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		hang := f.mayHang(0)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 3)
		hang()
		f.mustAppend(c, 2)
		if n, err := f.tryRead(0, engine.ReadRequest{}, 1, 5); n != 5 || err != nil {
			t.Fatalf("%d entries, %v", n, err)
		}
		f.mustAppend(c, 2)
		for _, node := range []int{0, 3} {
			f.read(node, engine.ReadRequest{Follow: true, To: 7}, 1, 7)
		}
	})
}

// The only member that knew an entry to be committed is away, and one of the other two lacks the entry. Only a claim can
// decide that. A node without a replica, to which the entry was acknowledged, must not wait for the member for ever.
func TestReadOwnAppendWithoutKnownCommit(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		f.Nodes[1].Stop()
		c := f.brief(3)
		f.mustAppend(c, 1)
		c.Drop()
		f.Nodes[0].Stop() // before it has saved the commit
		f.Nodes[2].Stop()
		f.Nodes[0].Start()
		f.Nodes[1].Start()
		f.Host(stream, f.config)
		f.until("the entry is read", func() bool { n, _ := f.tryRead(3, engine.ReadRequest{}, 1, 1); return n == 1 })
	})
}

// A read must be at most a second behind, although the commit of its replica has moved since the previous read.
func TestReadOnReplicaThatFallsBehind(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		<-time.After(2 * time.Second) // all links are up
		f.readsAll(0, 2)
		f.mustAppend(c, 1)
		<-time.After(moment)
		slow := f.Nodes[2].Peer.ID
		f.Lose(func(e replication.Envelope) bool {
			_, appends := e.Msg.(replication.Append)
			return appends && e.To == slow
		})
		f.mustAppend(c, 1)
		<-time.After(time.Second)
		f.readsAll(2, 2)
	})
}

// A steady reader must not wait for the members each second.
func TestSteadyReadsDoNotWait(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		<-time.After(2 * time.Second) // all links are up
		f.readsAll(0, 2)
		<-time.After(800 * time.Millisecond)
		f.readsAll(0, 2)
		<-time.After(400 * time.Millisecond)
		f.Lose(func(replication.Envelope) bool { return true })
		began := time.Now()
		f.readsAll(0, 2)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the read waits for %v of simulated time", waited)
		}
	})
}
