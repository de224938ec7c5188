package segment

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

// Each look-up in a busy stream reads all of its newest segments, so those must not displace each other.
func TestSmallSegmentsAreKeptTogether(t *testing.T) {
	cache := NewBlocks(16 << 20)
	var newest []Segment
	for after := replication.EntryID(50_000); after < 50_400; after += 40 {
		s := Segment{Stream: 5, After: replication.Position{ID: after}, Last: replication.Position{ID: after + 40}}
		cache.add(&s, 0, new(block))
		newest = append(newest, s)
	}
	for _, s := range newest {
		if cache.get(&s, 0) == nil {
			t.Errorf("the block of %s is not kept", s.Name())
		}
	}
}
