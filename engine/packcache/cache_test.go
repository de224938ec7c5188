package packcache

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// The packs of a dropped stream must leave memory even if no others displace them.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(1 << 20)
		for range 2 {
			for last := range replication.EntryID(3) {
				for range acceptOneIn {
					c.Offer(node.Edition{}, format.Pack{Last: 2 + 2*last, Count: 2})
				}
				time.Sleep(lifetime * 2 / 5)
			}
			for _, want := range []int64{2, 1, 0} {
				if got := c.size.Load() / packOverhead; got != want {
					t.Fatalf("%d packs are cached, want %d", got, want)
				}
				time.Sleep(lifetime * 2 / 5)
			}
		}
	})
}

// Under a load that does not fit, the cache must stay within its limit, and return only the right entry of the right
// replica, although the memory of each offer is reused. It must then adapt to a load that fits.
func TestCache(t *testing.T) {
	const room = 20 // packs, of two entries each
	editions := []node.Edition{new(node.Progress).Edition(), new(node.Progress).Edition(), new(node.Progress).Edition()}
	pack := format.Pack{Count: 2, Ends: []byte{2, 0, 0, 0, 4, 0, 0, 0}, Body: make([]byte, 4)}
	c, random := New(room*int(sizeOf(&pack))), rand.New(rand.NewPCG(1, 2))
	read := func(replica, id int) (cached bool) {
		values := [][]byte{[]byte("left over")}
		c.Find(editions[replica], []replication.EntryID{replication.EntryID(id)}, values)
		if values[0] != nil && !bytes.Equal(values[0], []byte{byte(replica), byte(id)}) {
			t.Fatalf("entry %d of replica %d is %v", id, replica, values[0])
		}
		if values[0] == nil {
			pack.Last = replication.EntryID(id + id%2)
			copy(pack.Body, []byte{byte(replica), byte(pack.Last - 1), byte(replica), byte(pack.Last)})
			c.Offer(editions[replica], pack)
		}
		return values[0] != nil
	}
	for range 20_000 {
		read(random.IntN(2), 1+random.IntN(200))
	}
	for range 20_000 {
		read(2, 1+random.IntN(2*room))
	}
	for id := 1; id <= 2*room; id++ {
		if !read(2, id) {
			t.Errorf("entry %d is not cached", id)
		}
	}
	if len(c.replicas) != 1 || len(c.byAge) != room || c.size.Load() != c.limit {
		t.Errorf("%d packs of %d replicas take %d of %d bytes", len(c.byAge), len(c.replicas), c.size.Load(), c.limit)
	}
}
