package main

import (
	"strings"
	"testing"
)

// TestConfidence says that the range has the ranks that tables of the sign test give.
func TestConfidence(t *testing.T) {
	for n, want := range map[int][2]float64{6: {1, 6}, 8: {1, 8}, 9: {2, 8}, 12: {3, 10}, 20: {6, 15}, 100: {40, 61}} {
		var ranks []float64
		for i := range n {
			ranks = append(ranks, float64(n-i))
		}
		if low, high := confidence(ranks); [2]float64{low, high} != want {
			t.Errorf("%d samples: %v to %v, want %v", n, low, high, want)
		}
	}
}

// TestTable says that a small difference shows on a machine whose speed changes much more, and that noise does not.
func TestTable(t *testing.T) {
	var pairs []pair
	for i := range minPairs {
		slow := float64(i + 1)
		before := result{Load: "one", Entries: 1200, Seconds: slow}
		before.Latency.P50, before.Latency.P99 = slow, 10
		now := before
		now.Entries, now.Latency.P50, now.Latency.P99 = 1320, 1.1*slow, 7+slow
		pairs = append(pairs, pair{old: []result{before}, new: []result{now}})
	}
	const want = `load  figure  old     new     new/old  95 % within   new is
one   rate/s  350.00  385.00  1.10     1.10 to 1.10  better
one   p50 ms  3.50    3.85    1.10     1.10 to 1.10  WORSE
one   p99 ms  10.00   10.50   1.05     0.80 to 1.30  -
`
	var got strings.Builder
	if err := writeTable(&got, pairs); err != nil || got.String() != want {
		t.Errorf("error %v; got\n%swant\n%s", err, &got, want)
	}
}

// TestFewPairs says that a short comparison shows its ratios, and judges none.
func TestFewPairs(t *testing.T) {
	before, now := result{Load: "one", Resident: []float64{1 << 20, 4 << 20}}, result{Load: "one", Resident: []float64{2 << 20}}
	const want = `load  figure        old   new   new/old  95 % within    new is
one   resident MiB  4.00  2.00  0.50     too few pairs  -
`
	var got strings.Builder
	if err := writeTable(&got, []pair{{[]result{before}, []result{now}}}); err != nil || got.String() != want {
		t.Errorf("error %v; got\n%swant\n%s", err, &got, want)
	}
}
