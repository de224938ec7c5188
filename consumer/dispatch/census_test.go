package dispatch

import "testing"

// A backlog beyond the sample must count in the sample's proportions, and never as nothing to do.
func TestSample(t *testing.T) {
	for s, want := range map[sample]int{
		{population: 1e6, waiting: 8, excluded: 3992, scheduled: 4000, bytes: censusBytes}: 1002,
		{population: 1e6, excluded: 8000, bytes: censusBytes}:                              1,
		{population: 8000, scheduled: 8000, bytes: censusBytes}:                            0,
		{population: 50, bytes: censusBytes}:                                               50,
		{population: 50, excluded: 10}:                                                     40, // a read has failed
	} {
		if got := s.population - s.estimate(s.excluded) - s.estimate(s.scheduled); got != want {
			t.Errorf("%+v: %d entries wait, want %d", s, got, want)
		}
	}
}
