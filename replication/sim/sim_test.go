package sim

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "the seed of TestSeed")
	traceFlag = flag.Bool("trace", false, "print every event of TestSeed")
	nodesFlag = flag.Int("nodes", 0, "members in TestSeed; 0 lets the seed choose")
	stepsFlag = flag.Int("steps", 0, "machine steps of the fault phase in TestSeed")
)

// TestSeed replays one run: go test ./replication/sim -run 'TestSeed$' -args -seed N -trace.
func TestSeed(t *testing.T) {
	o := Options{Seed: *seedFlag, Nodes: *nodesFlag, Steps: *stepsFlag, Last: 100}
	if *traceFlag {
		o.Trace = os.Stdout
	}
	check(t, Run(o))
}

// TestSeeds runs a fixed range of seeds, all of which must pass. A seed tells another story once
// the simulator changes, so a bug that one has shown needs a conversation in ../testdata.
func TestSeeds(t *testing.T) {
	const each, steps = 60, 1500
	for part := range longtest.Or[uint64](4, 20) {
		t.Run(fmt.Sprint(part), func(t *testing.T) {
			t.Parallel()
			for seed := part * each; seed < (part+1)*each; seed++ {
				check(t, Run(Options{Seed: seed, Steps: steps, Last: 100}))
			}
		})
	}
}

// TestForgottenTerms_Slow runs seeds that are aimed at the beginning of a shortened history. Those of TestSeeds are not.
func TestForgottenTerms_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for seed := range longtest.Or[uint64](50, 500) {
		check(t, Run(Options{Seed: seed, Forget: true, Last: 100}))
	}
}

// TestCrashAtEveryWrite_Slow repeats some runs, each time with a crash at another write.
func TestCrashAtEveryWrite_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := uint64(1); seed <= longtest.Or[uint64](2, 8); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			AtEveryWrite(Options{Seed: seed, Steps: 300, Last: 100}, func(r Result) { check(t, r) })
		})
	}
}

func check(t *testing.T, r Result) {
	t.Helper()
	if r.Failure == nil {
		return
	}
	for _, line := range r.Trace {
		t.Log(line)
	}
	t.Fatal(r)
}

// TestRunsAreReproducible_Slow fails if two runs of one seed differ.
func TestRunsAreReproducible_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := uint64(1); seed <= 5; seed++ {
		a := Run(Options{Seed: seed, Last: 2000})
		b := Run(Options{Seed: seed, Last: 2000})
		if a.Steps != b.Steps || a.Simulated != b.Simulated || a.Coverage != b.Coverage {
			t.Fatalf("seed %d: %v, then %v", seed, a, b)
		}
		for i := range a.Trace {
			if a.Trace[i] != b.Trace[i] {
				t.Fatalf("seed %d: %q, then %q", seed, a.Trace[i], b.Trace[i])
			}
		}
	}
}

// TestCoverage_Slow fails if a range of runs never reaches some path of the protocol, or some kind
// of fault. The range does not test that path, whatever the checkers say.
func TestCoverage_Slow(t *testing.T) {
	longtest.Slow(t)
	var all Coverage
	for seed := range uint64(160) {
		r := Run(Options{Seed: seed, Slow: seed >= 150})
		all.Add(&r.Coverage)
	}
	for _, name := range all.Missing() {
		t.Errorf("never taken: %s", name)
	}
}
