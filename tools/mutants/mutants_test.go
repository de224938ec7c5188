package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTable fails if the source does not contain the line of a mutant any more, or the test that
// it names: such a mutant tests nothing.
func TestTable(t *testing.T) {
	names := make(map[string]bool)
	for _, m := range mutants() {
		if names[m.name] {
			t.Errorf("two mutants are called %q", m.name)
		}
		names[m.name] = true
		if _, err := mutate("../..", []mutant{m}); err != nil {
			t.Error(err)
		}
		if named, ok := m.maybeTest(); ok && !exists(t, named) {
			t.Errorf("mutant %q: %s has no test %s", m.name, named.dir, named.run)
		}
	}
}

var testFunc = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

// exists reports whether a package has a test that named selects. A conversation must have its file.
func exists(t *testing.T, named test) bool {
	dir := filepath.Join("../..", named.dir)
	function, subtest, _ := strings.Cut(named.run, "/")
	if function == "TestConversations" {
		_, err := os.Stat(filepath.Join(dir, "testdata", subtest))
		return err == nil
	}
	selects := regexp.MustCompile(function)
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go")) // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range testFunc.FindAllSubmatch(text, -1) {
			if selects.Match(found[1]) {
				return true
			}
		}
	}
	return false
}

// TestSamples fails if no sample has a certain mutant, or if a sample could fail by chance on another one.
func TestSamples(t *testing.T) {
	hunts := make(map[string]int)
	for n := range samples {
		for _, m := range sampleOf(mutants(), n) {
			hunts[m.name]++
		}
	}
	for _, m := range mutants() {
		if n := hunts[m.name]; n > 1 || (n == 1) != m.isCertain() {
			t.Errorf("mutant %q is in %d samples", m.name, n)
		}
	}
}
