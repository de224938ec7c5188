package storesim_test

import (
	"cmp"
	"flag"
	"testing"

	"github.com/walle-log/walle/engine/store/storesim"
	"github.com/walle-log/walle/replication/sim"
	"github.com/walle-log/walle/tools/longtest"
)

var (
	first = flag.Uint64("first", 1, "the first seed")
	count = flag.Uint64("count", 0, "how many seeds; 0 for the default")
)

// In worlds on real storage, for a fixed range of seeds, no acknowledged entry is lost,
// and the store holds what the model of a disk holds.
func TestSeeds_Slow(t *testing.T) {
	longtest.Slow(t)
	var stats storesim.Stats
	for seed := *first; seed < *first+cmp.Or(*count, longtest.Or[uint64](10, 60)); seed++ {
		if r := sim.Run(sim.Options{Seed: seed, Storage: stats.Open}); r.Failure != nil {
			t.Fatalf("%v\nreplay: go run ./tools/simulate -disk pebble -seeds %d", r, seed)
		}
	}
	stats.Write(t.Output())
}
