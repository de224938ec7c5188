package main

import (
	"cmp"
	"slices"
)

// isCertain reports whether the mutant is always caught, and quickly. That is the case if it has a scripted test, or if
// the first seeds of the protocol's simulator catch it. The simulators with whole nodes or real stores do not count,
// because there a seed does not always give the same run.
func (m *mutant) isCertain() bool {
	_, scripted := m.maybeTest()
	return scripted || m.quick && m.hunter == seeds
}

// samples is the number of parts into which sampleOf divides the mutants that are always caught.
const samples = 20

// sampleOf returns part n of the mutants that are always caught (see isCertain). The mutants of one program stay
// together, so that a part needs few builds.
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
