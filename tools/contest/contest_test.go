package contest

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

// TestTable says that a ratio is taken within a round and against the best rival, that a small difference shows on a
// machine whose speed changes much more, and that neither noise nor a few rounds are judged.
func TestTable(t *testing.T) {
	table := Table{Entrants: []string{"new", "old", "A", "B"}, Asides: []string{"old"}}
	type rounds map[string][]float64
	add := func(m Metric, all rounds) {
		for name, values := range all {
			for _, v := range values {
				table.Add(name, m, v)
			}
		}
	}
	add(Cost("one", "%.0f ms"), rounds{"new": {1}, "B": {3}})
	add(Rate("many"), rounds{"new": {10, 20, 60}, "old": {99, 99, 99}, "A": {1, 1, 1}, "B": {5, 40, 20}})
	drifting := rounds{"new": {22, 44, 66, 88, 110, 132}, "A": {20, 40, 60, 80, 100, 120}}
	add(Rate("rate"), drifting)
	add(Cost("p50", "%.0f"), drifting)
	add(Rate("noise"), rounds{"new": {8, 9, 10, 10, 12, 13}, "A": {10, 10, 10, 10, 10, 10}})
	table.Note("A", "alone", "waits")
	const want = `figure  new   old   A      B     advantage of new           advantage of new
one     1 ms  -     -      3 ms  -                          3.00 x B (3.00 to 3.00)
many    20/s  99/s  1/s    20/s  0.20 x old (0.10 to 0.61)  2.00 x B (0.50 to 3.00)
rate    77/s  -     70/s   -     -                          1.10 x A (95 % within 1.10 to 1.10: better)
p50     77    -     70     -     -                          0.91 x A (95 % within 0.91 to 0.91: WORSE)
noise   10/s  -     10/s   -     -                          1.00 x A (95 % within 0.80 to 1.30)
alone   -     -     waits  -     -                          -
`
	var got strings.Builder
	if err := table.Write(&got); err != nil || got.String() != want {
		t.Errorf("error %v; got\n%swant\n%s", err, &got, want)
	}
}
