package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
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
	scripts               // the tests of package replication: conversations and walks
	stores                // seeds of the simulator with real stores
	nodes                 // seeds of the simulator of whole nodes
	worlds                // all states of small worlds, which are numbered like seeds
	shared                // seeds of the simulator of whole nodes, in small worlds with shared streams
	senders               // the tests of package pgfront/logical
	scenes                // the scripted tests of sequencers in the simulator of whole nodes
	readers               // seeds of the simulator of whole nodes, aimed at consumers
)

func (h hunter) String() string {
	return [...]string{"seeds", "scripts", "stores", "nodes", "worlds", "shared", "senders", "scenes", "readers"}[h]
}

// isTests reports whether the hunter is the tests of a package, and so has no seeds.
func (h hunter) isTests() bool { return h == scripts || h == senders || h == scenes }

// options are the settings of a hunt.
type options struct {
	root     string            // directory of the module
	seeds    int               // a mutant survives if it passes this many
	cores    int               // number of mutants hunted at the same time
	patience time.Duration     // for one mutant
	sane     map[hunter]string // the hunters' programs, built from the unchanged code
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

// hunt builds the mutant and runs its hunter. A seed that also fails with the unchanged code
// does not count.
func (m *mutant) hunt(o options) verdict {
	v := verdict{mutant: *m}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		v.err = err
		return v
	}
	defer os.RemoveAll(dir)
	list, err := m.overlay(o.root, dir)
	if err != nil {
		v.err = err
		return v
	}
	binary, err := m.hunter.build(o.root, dir, list)
	if err != nil {
		v.err = err
		return v
	}
	began := time.Now()
	for first := 1; first <= o.seeds; first = v.seed + 1 {
		out, err := o.run(m.hunter, binary, first, o.seeds)
		if v.read(out); err != nil {
			v.err = err
		}
		if v.err != nil || !v.killed || m.hunter.isTests() || o.content(m.hunter, v.seed) {
			break
		}
		v.killed = false // the unchanged code fails too
	}
	v.took = time.Since(began)
	return v
}

// content reports whether a seed passes with the unchanged code.
func (o *options) content(h hunter, seed int) bool {
	out, err := o.run(h, o.sane[h], seed, seed)
	return err == nil && len(out) == 0
}

// run runs a hunter's program and returns its output; nil if it found nothing.
func (o *options) run(h hunter, binary string, first, last int) ([]byte, error) {
	run := exec.Command(binary, "-first", strconv.Itoa(first), "-last", strconv.Itoa(last))
	switch h {
	case scripts, senders:
		run = exec.Command(binary, "-test.failfast")
		run.Dir = filepath.Join(o.root, "replication") // where its testdata is
	case scenes:
		run = exec.Command(binary, "-test.failfast", "-test.run=^TestSequencer")
	case nodes, shared, readers:
		run = exec.Command(binary, "-test.run=TestSeeds", fmt.Sprint("-shared=", h == shared),
			fmt.Sprint("-consumers=", h == readers), "-seeds", fmt.Sprintf("%d..%d", first, last))
	}
	var out bytes.Buffer
	run.Stdout, run.Stderr = &out, &out
	if err := run.Start(); err != nil {
		return nil, err
	}
	watchdog := time.AfterFunc(o.patience, func() { run.Process.Kill() })
	err := run.Wait()
	switch {
	case !watchdog.Stop():
		return nil, fmt.Errorf("took longer than %v", o.patience)
	case err == nil:
		return nil, nil
	}
	return out.Bytes(), nil
}

var (
	failedSeed = regexp.MustCompile(`(?m)^(?: +\S+: )?seed (\d+): (.+)$`)
	failedTest = regexp.MustCompile(`(?m)^ *--- FAIL: (\S+)`)
)

// read finds in a hunter's output what caught the mutant.
func (v *verdict) read(out []byte) {
	if len(out) == 0 {
		return
	}
	if !v.mutant.hunter.isTests() {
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
	if found == nil {
		v.err = errors.New(string(out))
		return
	}
	v.killed, v.by = true, string(found[len(found)-1][1]) // of nested tests the innermost
}

func (v verdict) String() string {
	switch {
	case v.err != nil:
		return fmt.Sprintf("could not be hunted: %v", v.err)
	case v.killed && v.seed > 0:
		return fmt.Sprintf("caught by %q at seed %d, %v", v.by, v.seed, v.took.Round(time.Second/10))
	case v.killed:
		return fmt.Sprintf("caught by %s, %v", v.by, v.took.Round(time.Second/10))
	}
	return fmt.Sprintf("SURVIVED the %v", v.mutant.hunter)
}
