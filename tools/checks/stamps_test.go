package checks

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// checkout is a tiny repository with the real .ci/long. Its steps only run the command in $STEP.
type checkout struct {
	*testing.T
	dir string
}

// The paths are split, because TestLinks would look for these pages.
const quotedPage, otherPage = "docs/" + "quoted.md", "docs/" + "other.md"

const commitAll = "git add . && git -c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -qm all"

func newCheckout(t *testing.T) checkout {
	installed.Program(t, "bash")
	installed.Program(t, "git")
	c := checkout{t, t.TempDir()}
	for _, name := range []string{".ci/long", ".ci/inputs", "tools/env"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		c.write(name, string(text))
	}
	for name, text := range map[string]string{
		".ci/run":            "#!/bin/sh\n[ ${1%_shared} = install ] || eval \"${STEP-}\"\n",
		".gitignore":         ".build\n",
		".build/bin/psql":    "#!/bin/sh\necho 15\n",
		".build/bin/cc":      "#!/bin/sh\necho 12\n",
		"go.mod":             "module tiny\n",
		"engine/a.go":        "package engine\n",
		"server/sim/a.go":    "package sim\nimport _ \"tiny/engine\"\n",
		"sqltests/a_test.go": "package sqltests\nconst page = \"../" + quotedPage + "\"\n",
	} {
		c.write(name, text)
	}
	c.run("git init -q && " + commitAll)
	return c
}

func (c checkout) write(name, text string) {
	name = filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		c.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
		c.Fatal(err)
	}
}

// run returns the words that a script prints.
func (c checkout) run(script string) string {
	c.Helper()
	cmd := exec.Command("bash", "-c", "unset FIRST_SEED STEP ${!GIT_*}; PATH=$PWD/.build/bin:$PATH; "+script)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

// TestStamps_Slow fails if an edit voids the stamp of a part that does not read the file, or spares one that does.
func TestStamps_Slow(t *testing.T) {
	longtest.Slow(t)
	const parts = "tests-sql tests-engine faults web seeds-nodes"
	c := newCheckout(t)
	c.run(".ci/long " + parts)
	c.run("STEP=false .ci/long " + parts) // nothing runs again
	for _, edit := range []struct{ file, text, due string }{
		{otherPage, "new", "web"},
		{"README.md", "new", "web"},
		{quotedPage, "new", "tests-sql web"},
		{"client/README.md", "its programs are tested", "tests-sql faults web"},
		{"sqltests/b_test.go", "package sqltests", "tests-sql"},
		{"query/datum/a_test.go", "package datum", "tests-sql"},
		{"cmd/walle/a_test.go", "package main", ""},
		{"server/sim/testdata/a", "new", "tests-sql faults web seeds-nodes"},
		{"engine/b.go", "package engine", parts},
		{".ci/steps/new", "new", parts},
		{".build/bin/psql", "#!/bin/sh\necho 18\n", "tests-sql faults web"},
		{".build/bin/cc", "#!/bin/sh\necho 13\n", parts},
	} {
		c.write(edit.file, edit.text)
		if due := c.run(".ci/long --due " + parts + " && git clean -qfd"); due != edit.due {
			t.Errorf("after an edit of %s, these parts are due: %q; want %q", edit.file, due, edit.due)
		}
	}
}

// TestStampsNeedAPass_Slow fails if a part gets a stamp for inputs that it has not passed on, or escapes failing seeds.
func TestStampsNeedAPass_Slow(t *testing.T) {
	longtest.Slow(t)
	c := newCheckout(t)
	c.run("STEP='touch README.md' .ci/long faults")
	c.run("! STEP='touch CHANGELOG.md' .ci/long web")
	seedOf := func(prefix, status string) string {
		out := c.run(prefix + " STEP='echo from $FIRST_SEED; " + status + "' .ci/long seeds-nodes")
		return regexp.MustCompile(`from \d+`).FindString(out)
	}
	failed := seedOf("!", "false")
	if chosen := seedOf("FIRST_SEED=7", "true"); chosen != "from 7" {
		t.Errorf("FIRST_SEED=7 gives the seeds %q", chosen)
	}
	if due := c.run(".ci/long --due faults web seeds-nodes"); due != "web seeds-nodes" {
		t.Errorf("these parts are due: %q", due)
	}
	c.write("engine/fix.go", "package engine")
	again := seedOf("", "true")
	c.write("engine/later.go", "package engine")
	if next := seedOf("", "true"); failed == "" || again != failed || next == "" || next == failed {
		t.Errorf("the seeds %q fail, the next run has those %q, and the one after it those %q", failed, again, next)
	}
	c.write("engine/broken.go", "not Go")
	c.run("! .ci/long seeds-nodes") // its imports are unknown
}

// TestStampsOfGroups_Slow fails if a search or a mutant decides a release, if the lanes repeat or miss a
// part, or if the table hides a failure.
func TestStampsOfGroups_Slow(t *testing.T) {
	longtest.Slow(t)
	c := newCheckout(t)
	for _, dir := range []string{"replication", "spec", "tools/explore", "tools/simulate"} {
		c.write(dir+"/a.go", "package a\n")
	}
	c.run(commitAll)
	commit := c.run("git rev-parse --short HEAD")
	if out := c.run(".ci/long"); !strings.HasSuffix(out, "passed on "+commit) || strings.Contains(out, "mutants") {
		t.Errorf("the fixed parts print %s", out)
	}
	if due := c.run(".ci/long --due searches"); due != "seeds-protocol seeds-nodes faults leaders" {
		t.Errorf("after the fixed parts, these searches are due: %q", due)
	}
	c.write("engine/b.go", "package engine\n")
	c.run(`STEP='echo "$1" >>.build/ran' .ci/long`)
	if out := c.run("sort .build/ran | uniq -d; .ci/long --due"); out != "" {
		t.Errorf("these parts have run twice, or not at all: %s", out)
	}
	c.write("engine/c.go", "package engine\n")
	if out := c.run("! STEP=false .ci/long models tests-engine"); !strings.HasSuffix(out, "FAILED on "+commit+", with changes that are not committed") {
		t.Errorf("a failed part prints %s", out)
	}
}
