package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// hunter is the program that has to catch a mutant.
type hunter int

const (
	seeds   hunter = iota // seeds of the simulator, from 1
	scripts               // the tests of package replication: scripted conversations and random walks
	stores                // seeds of the simulator with real stores
	nodes                 // seeds of the simulator of whole nodes
	worlds                // the exhaustive search of package explore; a scope's number serves as the seed
	shared                // seeds of the simulator of whole nodes, in small worlds with shared streams
	senders               // the tests of package pgfront/logical
	scenes                // the scripted tests of sequencers in the simulator of whole nodes
	readers               // seeds of the simulator of whole nodes, aimed at consumers
	workers               // like readers, but aimed at workers
)

func (h hunter) String() string {
	return [...]string{"seeds", "scripts", "stores", "nodes", "worlds", "shared", "senders", "scenes", "readers", "workers"}[h]
}

// test selects scripted tests. Unlike a seed, a script still produces the same scenario after the simulator has
// changed.
type test struct {
	dir string // the package's directory
	run string // as for go test -run; empty means all
}

// maybeTest returns the tests that have to catch the mutant. ok is false if the mutant is hunted with seeds instead.
func (m *mutant) maybeTest() (t test, ok bool) {
	switch {
	case m.test != test{}:
		return m.test, true
	case m.hunter == scripts:
		return test{"replication", ""}, true
	case m.hunter == senders:
		return test{"pgfront/logical", ""}, true
	case m.hunter == scenes:
		return test{"server/sim", "^TestSequencer"}, true
	}
	return test{}, false
}

// options are the settings of a hunt.
type options struct {
	root     string            // directory of the module
	seeds    int               // a mutant survives if it passes this many seeds
	cores    int               // number of mutants hunted at the same time
	patience time.Duration     // the time limit for one mutant
	programs map[string]string // the paths of the hunters' programs, by package
}

// verdict is the result for one mutant.
type verdict struct {
	mutant mutant
	killed bool
	by     string        // the checker or test that caught it
	seed   int           // the seed that caught it; 0 for scripts
	took   time.Duration // duration of the hunt
	err    error         // why the hunt was not possible
}

// hunt runs the mutant's hunter. A seed that also fails with the unchanged code does not count.
func (m *mutant) hunt(o options) verdict {
	v := verdict{mutant: *m}
	began := time.Now()
	for first := 1; first <= o.seeds; first = v.seed + 1 {
		out, err := o.run(m, m.name, first, o.seeds)
		v.read(out)
		v.err = cmp.Or(err, v.err)
		if v.err != nil || !v.killed || v.seed == 0 || o.passes(m, v.seed) {
			break
		}
		v.killed = false // the unchanged code fails too
	}
	v.took = time.Since(began)
	return v
}

// passes reports whether a seed of the mutant's hunter, or its test, passes with no mutant turned on.
func (o *options) passes(m *mutant, seed int) bool {
	out, err := o.run(m, "", seed, seed)
	return err == nil && len(out) == 0
}

// run runs the hunter of m. The parameter active names the mutant to turn on, or is empty for the unchanged code. It
// returns the hunter's output, or nil if the hunter found nothing.
func (o *options) run(m *mutant, active string, first, last int) ([]byte, error) {
	pkg, _ := m.program()
	binary := o.programs[pkg]
	run := exec.Command(binary, "-first", strconv.Itoa(first), "-last", strconv.Itoa(last))
	if t, ok := m.maybeTest(); ok {
		run = exec.Command(binary, "-test.failfast", "-test.run="+t.run)
		// Repeat the test up to its first failure, because Go's scheduler may hide the mutant's effect in a single
		// run.
		if active != "" {
			run.Args = append(run.Args, "-test.count=5")
		}
		run.Dir = filepath.Join(o.root, t.dir) // the test's testdata is in this directory
	} else if h := m.hunter; h == nodes || h == shared || h == readers || h == workers {
		run = exec.Command(binary, "-test.run=TestSeeds", fmt.Sprint("-shared=", h == shared),
			fmt.Sprint("-consumers=", h == readers), fmt.Sprint("-workers=", h == workers),
			"-seeds", fmt.Sprintf("%d..%d", first, last))
	}
	run.Env = append(run.Environ(), mutantVariable+"="+active)
	var out bytes.Buffer
	run.Stdout, run.Stderr = &out, &out
	if err := run.Start(); err != nil {
		return nil, err
	}
	watchdog := time.AfterFunc(o.patience, func() { run.Process.Kill() })
	err := run.Wait()
	switch {
	case !watchdog.Stop():
		return nil, fmt.Errorf("took more than %v", o.patience)
	case err == nil:
		return nil, nil
	}
	return out.Bytes(), nil
}

var (
	failedSeed = regexp.MustCompile(`(?m)^(?: +\S+: )?seed (\d+): (.+)$`)
	failedTest = regexp.MustCompile(`(?m)^ *--- FAIL: (\S+)`)
	// overflow matches a stack overflow, which ends a test program before it can name the test. In C code, the
	// overflow shows as a segmentation violation.
	overflow = regexp.MustCompile(`(?m)^(fatal error: stack overflow|signal arrived during cgo execution)$`)
)

// read parses a hunter's output, to find out which check or test caught the mutant.
func (v *verdict) read(out []byte) {
	if len(out) == 0 {
		return
	}
	if _, ok := v.mutant.maybeTest(); !ok {
		found := failedSeed.FindSubmatch(out)
		if found == nil {
			v.err = errors.New(string(out))
			return
		}
		v.killed, v.by = true, string(found[2])
		v.seed, v.err = strconv.Atoi(string(found[1]))
		return
	}
	found := failedTest.FindAllSubmatch(out, -1)
	switch {
	case found != nil:
		v.killed, v.by = true, string(found[len(found)-1][1]) // the innermost of nested tests
	case overflow.Match(out):
		v.killed, v.by = true, "a stack overflow in "+v.mutant.test.run
	default:
		v.err = errors.New(string(out))
	}
}

func (v verdict) String() string {
	switch {
	case v.err != nil:
		return fmt.Sprintf("could not be hunted: %v", v.err)
	case v.killed && v.seed > 0:
		return fmt.Sprintf("caught by %q at seed %d, %v", v.by, v.seed, v.took.Round(time.Second/10))
	case v.killed:
		return fmt.Sprintf("caught by %s, %v", v.by, v.took.Round(time.Second/10))
	case v.mutant.test != test{}:
		return "SURVIVED " + v.mutant.test.run
	}
	return fmt.Sprintf("SURVIVED the %v", v.mutant.hunter)
}
