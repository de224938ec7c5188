package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// mutant is a small change that breaks the protocol on purpose.
type mutant struct {
	name   string // what it breaks, in a few words
	dir    string // of the package; empty means replication
	file   string // name of the file in dir
	old    string // must occur exactly once in file
	new    string
	rests  string // what depends on the line: an invariant of package replication, or another guarantee
	hunter hunter // the program that has to catch it
	test   test   // if set, this test has to catch it, and hunter does not count
	quick  bool   // the first few seeds catch it, so a quick hunt includes it
}

// path is the path of the mutant's file.
func (m *mutant) path(root string) string {
	return filepath.Join(root, cmp.Or(m.dir, "replication"), m.file)
}

// patch returns the file's text with the change.
func (m *mutant) patch(root string) ([]byte, error) {
	text, err := os.ReadFile(m.path(root))
	if err != nil {
		return nil, err
	}
	if n := bytes.Count(text, []byte(m.old)); n != 1 {
		return nil, fmt.Errorf("mutant %q: its line occurs %d times in %s", m.name, n, m.file)
	}
	return bytes.Replace(text, []byte(m.old), []byte(m.new), 1), nil
}

// overlay writes files into dir that make the compiler read the changed file instead of the
// original. The source tree stays unchanged.
func (m *mutant) overlay(root, dir string) (list string, err error) {
	text, err := m.patch(root)
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, "mutated.go")
	if err := os.WriteFile(source, text, 0o644); err != nil {
		return "", err
	}
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{m.path(root): source}})
	if err != nil {
		return "", err
	}
	list = filepath.Join(dir, "overlay.json")
	return list, os.WriteFile(list, replace, 0o644)
}

// program returns the package of the program that hunts the mutant, and whether the program is that package's tests.
func (m *mutant) program() (pkg string, isTest bool) {
	if t, ok := m.maybeTest(); ok {
		return t.dir, true
	}
	switch m.hunter {
	case nodes, shared, readers:
		return "server/sim", true
	}
	return "tools/mutants/" + m.hunter.String(), false
}

// build builds the program that hunts the mutant in dir. Without list it uses the unchanged code.
func (m *mutant) build(root, dir, list string) (binary string, err error) {
	pkg, isTest := m.program()
	binary = filepath.Join(dir, strings.ReplaceAll(pkg, "/", "-"))
	args := []string{"build", "-o", binary, "./" + pkg}
	if isTest {
		args = []string{"test", "-c", "-vet=off", "-o", binary, "./" + pkg}
	}
	args = slices.Insert(args, 1, "-ldflags=-s -w", "-overlay="+list) // linking is faster without debug information
	build := exec.Command("go", args...)
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go %v: %w\n%s", args, err, out)
	}
	return binary, nil
}
