package client

import (
	"math/rand/v2"
	"testing"
)

// TestTally fails if commands after a checkpoint are not counted, if many before it are, or if each takes memory.
func TestTally(t *testing.T) {
	const commands = 100_000
	for _, covered := range []int64{0, 1, 777, commands - 1, commands} {
		var counted tally
		var after int64
		for entry := int64(1); entry <= commands; entry++ {
			bytes := entryOverhead + rand.Int64N(1000)
			counted.add(entry, bytes)
			if entry > covered {
				after += bytes
			}
		}
		all, runs := counted.bytes(), len(counted.runs)
		dropped := counted.drop(covered)
		if left := counted.bytes(); left < after || left > after+(all-after)/15 || left+dropped != all || runs > 300 {
			t.Errorf("%d bytes in %d runs: %d are left after entry %d, want %d", all, runs, left, covered, after)
		}
	}
}
