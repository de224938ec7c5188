package sim

import (
	"testing"
	"testing/synctest"

	"github.com/walle-log/walle/tools/longtest"
)

// The default range of seeds has no archive, so a few of them run with one as well.
func TestArchiveSeeds_Slow(t *testing.T) {
	longtest.Slow(t)
	evicted := false
	// Seed 231 recovers a catalog with several streams. In 1275, a survivor deletes its copy and becomes a member again.
	// In 24, an exact clone drops or trims archived entries.
	for _, seed := range []uint64{1, 2, 3, 4, 11, 24, 231, 1275} {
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

// Copies, rollbacks and moves must cost no cluster its own entries, and must not mislead a restore or a recovery.
func TestForkSeeds(t *testing.T) {
	for seed := range uint64(6) {
		r := Run(Options{Seed: seed, Forks: true}, func(f func()) { synctest.Test(t, func(*testing.T) { f() }) })
		if r.Failure != nil {
			t.Errorf("seed %d with -forks: %v\nThe story is in %s", seed, r.Failure, keep(t, r))
		}
	}
}
