package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

var (
	seedsFlag = flag.String("seeds", "1..100", "run `these`: 42, or 1..100000")
	timesFlag = flag.Int("times", 1, "run each so often: it may be another run")
	allFlag   = flag.Bool("all", false, "go on after a failure")
	logsFlag  = flag.Bool("logs", false, "the story has what nodes log, and send each other")
	onlyFlag  = flag.Bool("operated", false, "only the seeds with an operator")
	holesFlag = flag.Bool("damaged", false, "only the seeds whose disks lose entries")
	keysFlag  = flag.Bool("keyed", false, "only the seeds whose streams have keys")
	aimedFlag = flag.Bool("consumers", false, "worlds that are aimed at consumers")
	smallFlag = flag.Bool("shared", false, "small worlds, in which most streams are shared")
	sameFlag  = flag.Bool("same", false, "with -times: count the seeds that are the same run each time")
)

// TestMain leaves the scheduler few choices: see the package comment.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(1 << 30)
	os.Exit(m.Run())
}

// TestSeeds runs a fixed range of seeds, all of which must pass.
func TestSeeds(t *testing.T) {
	var first, last uint64
	if n, _ := fmt.Sscanf(*seedsFlag, "%d..%d", &first, &last); n == 1 {
		last = first
	}
	same, struck := 0, make(map[string]int)
	for seed := first; seed <= last && (*allFlag || !t.Failed()); seed++ {
		if *onlyFlag && !weightsOf(seed).operated || *holesFlag && !weightsOf(seed).damaged || *keysFlag && !hasKeys(seed) {
			continue
		}
		if runSeed(t, seed, struck) {
			same++
		}
	}
	t.Logf("runs with each fault: %v", struck)
	if *seedsFlag == flag.Lookup("seeds").DefValue && !*onlyFlag && !*holesFlag && !*keysFlag && !*smallFlag && !*aimedFlag && !t.Failed() {
		for _, fault := range allFaults() {
			if struck[fault] == 0 {
				t.Errorf("no run has had the fault %q", fault)
			}
		}
	}
	if *sameFlag {
		t.Logf("%d of %d seeds are the same run each time", same, last-first+1)
	}
}

// TestFoundSeeds runs seeds that have found faults, in the program or in a checker.
func TestFoundSeeds(t *testing.T) {
	for _, seed := range []uint64{
		29492, 31528, 31953, // a recovery from empty members that keep void copies, and a read that outlasts it
		51790,        // a claim that outlasts a recovery
		52418,        // a survivor that has missed the first claim
		54651, 55755, // reads before that claim
		66086,        // a lone survivor with a gap
		12961,        // a node gets a replica while it is dropped
		37195,        // after a crash of all, a member of the catalog knows no node that has saved its move
		39780,        // a claim that another on its node has replaced outlasts all its members
		36968,        // a drained node has a void copy
		15670, 35908, // a node hears of its own DROP
		13041, 21156, // a recovery undoes a DROP
		25563,  // a recovery undoes the DROP of a lost node
		22526,  // a recovery undoes a RENAME
		14258,  // an id is issued again after a trim by age
		102401, // a message of a lost node arrives after walle recover
		314693, // a node that has restarted tells others of an uncommitted move of the catalog
		343677, // the catalog needs a member that was down from the beginning of its move to the end
		319484, // a recovery from a catalog that was saved without its chain
		316170, // an idle sequencer was replaced while it tried to rise
		429769, // a healthy node falls behind by more than the catalog's log keeps
		449514, // two disks are lost with the only copies of a change of the catalog
	} {
		runSeed(t, seed, make(map[string]int))
	}
}

// allFaults lists the faults that the default range of seeds has to use, with those tasks of the operator that have succeeded.
func allFaults() []string {
	all := []string{
		"drain", "removal of a drained node", "repair", "lost disk", "replacement", "discarded copy", "trim for size", "rise in vain",
		"full disks",
		"lost entries", "trim by time",
		"recovery from 1", "recovery from 2", "recovery from 3", "recovery of the catalog", "recovery of an old catalog",
	}
	for _, f := range slices.Concat(faultTable, operatedFaults) {
		all = append(all, f.what.name)
	}
	return all
}

// weightsOf returns the parameters of the run of a seed.
func weightsOf(seed uint64) weights {
	w := &world{options: Options{Seed: seed}}
	w.drawWeights()
	return w.weights
}

// runSeed runs a seed the requested number of times or until it fails, and reports whether
// all runs were the same.
func runSeed(t *testing.T, seed uint64, struck map[string]int) (same bool) {
	if seed%16 == 0 {
		runtime.GC() // so that it does not happen during a run
	}
	var story []string
	same = true
	for i := range *timesFlag {
		o := Options{Seed: seed, Small: *smallFlag, Consumers: *aimedFlag, Logs: *logsFlag, Tell: *sameFlag || *logsFlag}
		r := Run(o, func(f func()) { synctest.Test(t, func(*testing.T) { f() }) })
		for fault := range r.Struck {
			struck[fault]++
		}
		if r.Failure != nil {
			t.Errorf("seed %d: %v\nThe story is in %s. Again: go test ./catalog/sim -args -shared=%t -consumers=%t -seeds %d -times 50",
				seed, r.Failure, keep(t, r), *smallFlag, *aimedFlag, seed)
			return false
		}
		if *logsFlag {
			t.Logf("seed %d passes. The story is in %s", seed, keep(t, r))
		}
		same = same && (i == 0 || slices.Equal(r.Story, story))
		story = r.Story
	}
	return same
}

// keep writes the log of a run to a file, and returns the file's name.
func keep(t *testing.T, r Result) string {
	name := filepath.Join(os.TempDir(), fmt.Sprintf("catalog-sim-%d.txt", r.Seed))
	if err := os.WriteFile(name, []byte(strings.Join(r.Story, "\n")+"\n"), 0o644); err != nil {
		t.Error(err)
	}
	return name
}
