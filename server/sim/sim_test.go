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
	timesFlag = flag.Int("times", 1, "run each so often: a few seeds give another run")
	allFlag   = flag.Bool("all", false, "go on after a failure")
	logsFlag  = flag.Bool("logs", false, "the story has what nodes log, and send each other")
	onlyFlag  = flag.Bool("operated", false, "only the seeds with an operator")
	holesFlag = flag.Bool("damaged", false, "only the seeds whose disks lose entries")
	keysFlag  = flag.Bool("keyed", false, "only the seeds whose streams have keys")
	aimedFlag = flag.Bool("consumers", false, "worlds that are aimed at consumers")
	crewFlag  = flag.Bool("workers", false, "worlds that are aimed at consumers with workers")
	tiersFlag = flag.Bool("archive", false, "all worlds have an archive")
	forksFlag = flag.Bool("forks", false, "families of clusters that share an archive")
	smallFlag = flag.Bool("shared", false, "small worlds, in which most streams are shared")
	slowFlag  = flag.Bool("slow", false, "all links have a bandwidth, and all disks a rate")
	aloneFlag = flag.Bool("independent", false, "most streams are independent, and their members get cut off")
	staysFlag = flag.Bool("minority", false, "only worlds in which a node stays broken")
	leadFlag  = flag.Bool("leaders", false, "all nodes are slow, and leaders must stay, come and go")
	draftFlag = flag.Bool("drafts", false, "most changes of the catalog are made in transactions")
	sameFlag  = flag.Bool("same", false, "with -times: count the seeds that are the same run each time")
)

// TestMain leaves the scheduler few choices: see the package comment.
func TestMain(m *testing.M) {
	avoidPreemption()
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
		if *staysFlag && !weightsOf(seed).sparesNode() {
			continue
		}
		if runSeed(t, seed, struck) {
			same++
		}
	}
	t.Logf("runs with each fault: %v", struck)
	if *seedsFlag == flag.Lookup("seeds").DefValue && !*onlyFlag && !*holesFlag && !*keysFlag && !*smallFlag && !*aimedFlag && !*crewFlag && !*tiersFlag && !*slowFlag && !*staysFlag && !*forksFlag && !*aloneFlag && !*leadFlag && !*draftFlag && !t.Failed() {
		seed := last + 1 // any change to the nodes' messages moves a rare fault to other seeds
		for _, fault := range allFaults() {
			for ; struck[fault] == 0 && seed <= 3*last; seed++ {
				runSeed(t, seed, struck)
			}
			if struck[fault] == 0 {
				t.Errorf("no run has had the fault %q", fault)
			}
		}
	}
	if *sameFlag {
		t.Logf("%d of %d seeds are the same run each time", same, last-first+1)
	}
}

// allFaults lists the faults that the first seeds have to use, with those tasks of the operator that have succeeded.
func allFaults() []string {
	all := []string{
		"drain", "removal of a drained node", "repair", "lost disk", "replacement", "discarded copy", "trim for size", "rise in vain",
		"full disks", "hung disk", "delivery",
		"lost entries", "trim by time", "trim under a reader", "default read among regions",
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
	if seed%16 == 0 || *tiersFlag || *forksFlag {
		runtime.GC() // so that it does not happen during a run
	}
	var story []string
	same = true
	for i := range *timesFlag {
		o := Options{Seed: seed, Small: *smallFlag, Consumers: *aimedFlag, Workers: *crewFlag, Archive: *tiersFlag,
			Slow: *slowFlag, Minority: *staysFlag, Forks: *forksFlag, Independent: *aloneFlag, Leaders: *leadFlag,
			Drafts: *draftFlag, Logs: *logsFlag, Tell: *sameFlag || *logsFlag}
		r := Run(o, func(f func()) { synctest.Test(t, func(*testing.T) { f() }) })
		for fault := range r.Struck {
			struck[fault]++
		}
		if r.Failure != nil {
			t.Errorf("seed %d: %v\nThe story is in %s. Again: go test ./server/sim -args -shared=%t -consumers=%t -workers=%t -archive=%t -slow=%t -minority=%t -forks=%t -independent=%t -leaders=%t -drafts=%t -seeds %d -times 50",
				seed, r.Failure, keep(t, r), *smallFlag, *aimedFlag, *crewFlag, *tiersFlag, *slowFlag, *staysFlag, *forksFlag, *aloneFlag, *leadFlag, *draftFlag, seed)
			return false
		}
		if *logsFlag {
			t.Logf("seed %d passes. The story is in %s", seed, keep(t, r))
		}
		slices.Sort(r.Story) // each line has its time, so this only ignores the order of the lines of one instant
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
