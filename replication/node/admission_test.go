package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

const kib = 1 << 10

// leave gives each disk so many free bytes, and waits until the nodes know. The disks never report that they are
// nearly full, like disks whose check comes too late. The catalog has the last 12 KiB to itself.
func (c *cluster) leave(space node.Space) {
	space.Reserve = 64 * kib
	for _, m := range c.stores {
		m.mu.Lock()
		m.space, m.fills = space, true
		m.mu.Unlock()
	}
	time.Sleep(2 * time.Second) // fake time
}

func appendGroupOf(t *testing.T, w *node.Writer, r *replies, bytes int) {
	t.Helper()
	if err := w.Append([][]byte{make([]byte, bytes)}, node.AppendOptions{}, r.to(0)); err != nil {
		t.Fatal(err)
	}
}

// Groups that arrive from all nodes at once must not take more than the disk has, nor the space of the catalog.
// Those that did not fit complete when there is room.
func TestGroupsWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newWatched(t, 3), newReplies()
		var writers []*node.Writer
		for i := range replication.StreamID(6) {
			c.host(stream + 1 + i)
			writers = append(writers, c.claim(replication.NodeID(i%3+1), stream+1+i, replication.ClaimWait))
		}
		c.leave(node.Space{Free: 100 * kib})
		for _, w := range writers {
			appendGroupOf(t, w, r, 16*kib)
		}
		if got := outcome(t, c.claim(1, replication.SystemStream, replication.ClaimWait)); got.Outcome != replication.Applied {
			t.Errorf("a change of the catalog is %v: %v", got.Outcome, got.Why)
		}
		for id, m := range c.stores {
			if free := m.Space().Free / kib; free != 35 {
				t.Errorf("%v has %d KiB free, not what two groups leave", id, free)
			}
		}
		c.leave(node.Space{Free: 1000 * kib})
		time.Sleep(5 * time.Second) // fake time
		applied := 0
		for _, a := range r.sofar() {
			if a.Outcome == replication.Applied {
				applied++
			}
		}
		if applied != len(writers) {
			t.Errorf("with room again, the answers are %v", r.sofar())
		}
	})
}

// A group that cannot be committed without the writer's own disk must be refused at once if it does not fit there.
func TestGroupAgainstOwnDisk(t *testing.T) {
	for name, test := range map[string]struct {
		stream replication.StreamID
		space  node.Space
		want   replication.Cause
	}{
		"fits twice":                 {stream, node.Space{Free: 46 * kib}, replication.CauseNone},
		"fits only once":             {stream, node.Space{Free: 40 * kib}, replication.CauseNoSpace},
		"the journal has room":       {stream, node.Space{Free: 40 * kib, Journal: 16 * kib}, replication.CauseNone},
		"a flush is due":             {stream, node.Space{Free: 46 * kib, Owed: 6 * kib}, replication.CauseNoSpace},
		"the ballast is gone":        {stream, node.Space{Free: 46 * kib, Lent: 24 * kib}, replication.CauseNoSpace},
		"the catalog uses all there": {replication.SystemStream, node.Space{Free: 33 * kib, Lent: 24 * kib}, replication.CauseNone},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, r := newWatched(t, 1), newReplies()
			w := c.claim(1, test.stream, replication.ClaimWait)
			c.leave(test.space)
			appendGroupOf(t, w, r, 16*kib)
			synctest.Wait()
			if got := r.sofar(); len(got) != 1 || got[0].Why != test.want {
				t.Errorf("%s: the answers are %v", name, got)
			}
		})
	}
}

// A group that no replica had room for must not keep the smaller ones of the next claim out.
func TestNewTermEndsBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWatched(t, 3)
		c.leave(node.Space{Free: 30 * kib})
		appendGroupOf(t, c.claim(1, stream, replication.ClaimWait), newReplies(), 16*kib)
		synctest.Wait()
		if got := outcome(t, c.claim(2, stream, replication.ClaimForce)); got.Outcome != replication.Applied || got.First != 1 {
			t.Errorf("got %+v", got)
		}
	})
}
