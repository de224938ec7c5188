package sim

import (
	"testing"
	"testing/synctest"
)

// The default range of seeds has no archive, so a few of them run with one as well.
func TestArchiveSeeds(t *testing.T) {
	evicted := false
	for _, seed := range []uint64{1, 2, 3, 4, 5, 6, 11, 231} { // the last one recovers a catalog with several streams
		r := Run(Options{Seed: seed, Archive: true, Workers: true}, func(f func()) { synctest.Test(t, func(*testing.T) { f() }) })
		if r.Failure != nil {
			t.Errorf("seed %d with -archive -workers: %v\nThe story is in %s", seed, r.Failure, keep(t, r))
		}
		evicted = evicted || r.Struck["eviction"]
	}
	if !evicted {
		t.Error("no run has evicted an entry")
	}
}
