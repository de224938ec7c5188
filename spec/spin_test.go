package spec

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// size says when a search runs, and whether it pays to optimize its verifier.
type size int

const (
	small size = iota
	long       // only with LONG_TESTS
)

// result is the outcome of a search that has either found a violation or visited every state.
type result struct {
	violated string // the invariant; "" if all hold
	states   string
}

var (
	violation  = regexp.MustCompile(`assertion violated (\w+) `)
	stored     = regexp.MustCompile(`(\S+) states, stored`)
	incomplete = regexp.MustCompile(`Search not completed|depth too small|out of memory|MEMLIM|errors: [^0]`)
)

// search checks a model with definitions such as "TERMS=2 GAPS=1". It stores whole states, and not only their hashes.
func search(t *testing.T, model, definitions string, size size) result {
	optimize, buckets := "-O0", "-w20"
	if size == long {
		longtest.Only(t)
		optimize, buckets = "-O1", "-w24"
	} else {
		t.Parallel() // long searches need too much memory for that
	}
	spin, gcc := installed.Program(t, "spin"), installed.Program(t, "gcc")
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	run := func(program string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
		return string(out)
	}
	var flags []string
	for definition := range strings.FieldsSeq(definitions) {
		if name, _, _ := strings.Cut(definition, "="); name != "VARIANT" && !strings.Contains(source(t, model), "#ifndef "+name+"\n") {
			t.Fatalf("%s.pml has no parameter %s", model, name)
		}
		flags = append(flags, "-D"+definition)
	}
	run(spin, append(flags, "-a", model+".pml")...)
	run(gcc, optimize, "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=2000", "-o", "pan", "pan.c")
	out := run("./pan", "-E", "-n", buckets)

	if m := violation.FindStringSubmatch(out); m != nil {
		return result{violated: m[1]}
	}
	m := stored.FindStringSubmatch(out)
	if m == nil || incomplete.MatchString(out) { // the verifier exits with 0 even then
		t.Fatalf("the search has not finished:\n%s", out)
	}
	return result{states: m[1]}
}

func source(t *testing.T, model string) string {
	text, err := os.ReadFile(model + ".pml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
