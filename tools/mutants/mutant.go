package main

import (
	"cmp"
	"path/filepath"
)

// mutant is a small change that breaks the protocol on purpose.
type mutant struct {
	name   string // what it breaks, in a few words
	dir    string // the package's directory; empty means replication
	file   string // name of the file in dir
	old    string // must occur exactly once in file
	new    string // may differ from old only within the body of one function
	rests  string // what depends on the line: an invariant of package replication, or another guarantee
	hunter hunter // the program that has to catch it
	test   test   // if set, this test has to catch the mutant, and hunter is ignored
	quick  bool   // the first few seeds catch it, so a quick hunt includes it
}

// path is the path of the mutant's file.
func (m *mutant) path(root string) string {
	return filepath.Join(root, cmp.Or(m.dir, "replication"), m.file)
}

// program returns the package of the program that hunts the mutant, and whether the program is that package's tests.
func (m *mutant) program() (pkg string, isTest bool) {
	if t, ok := m.maybeTest(); ok {
		return t.dir, true
	}
	switch m.hunter {
	case nodes, shared, readers, workers:
		return "server/sim", true
	}
	return "tools/mutants/" + m.hunter.String(), false
}
