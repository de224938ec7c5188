package main

import (
	"cmp"
	"slices"
)

// isCertain reports whether every hunt catches the mutant, and soon: it has a script, or the first seeds of the protocol's
// simulator catch it. With whole nodes or real stores, a seed does not always give the same run.
func (m *mutant) isCertain() bool {
	_, scripted := m.maybeTest()
	return scripted || m.quick && m.hunter == seeds
}

// samples is into how many parts the certain mutants are divided.
const samples = 20

// sampleOf returns part n of the certain mutants. Those of one program stay together, so a part needs few builds.
func sampleOf(all []mutant, n int) (part []mutant) {
	certain := slices.DeleteFunc(slices.Clone(all), func(m mutant) bool { return !m.isCertain() })
	slices.SortStableFunc(certain, func(a, b mutant) int {
		ofA, _ := a.program()
		ofB, _ := b.program()
		return cmp.Compare(ofA, ofB)
	})
	for i, m := range certain {
		if i*samples/len(certain) == n {
			part = append(part, m)
		}
	}
	return part
}
