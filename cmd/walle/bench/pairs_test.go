package bench

import (
	"slices"
	"testing"
)

// The machine gets eight times slower during the run, and the other program's last turn is missing.
func TestTurnsAreComparedWithinRounds(t *testing.T) {
	turns := func(p75 ...float64) (results []result) {
		for _, ms := range p75 {
			results = append(results, result{measured: measured{Latency: &latency{P75: ms}}})
		}
		return results
	}
	got := compare(turns(1, 1, 6, 16, 100), turns(2, 4, 8, 16))
	want := []figure{{Name: "p75 ms", Rounds: 4, This: 3.5, Other: 6, Ratio: [3]float64{0.4375, 0.625, 0.8125}}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
