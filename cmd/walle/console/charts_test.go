package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// linesOf returns the lines of a chart as text, with _ for a gap.
func linesOf(c chart) string {
	var words []string
	for _, l := range c.Lines {
		words = append(words, l.Label+":")
		for _, v := range l.Values {
			if v == nil {
				words = append(words, "_")
			} else {
				words = append(words, fmt.Sprint(*v))
			}
		}
	}
	return strings.Join(words, " ")
}

// The charts must keep what a node did before it stopped, and not draw a zero where they do not know.
func TestChartsOfFailover(t *testing.T) {
	appended := func(at int64, node string, rate float64) sample { return sample{Time: at, Node: node, Entries: &rate} }
	var h history
	h.merge([]sample{appended(5, "n1", 20), appended(5, "n2", 0)}, time.Minute)
	samples := h.merge([]sample{appended(5, "n2", 0), appended(10, "n2", 0), appended(15, "n2", 19)}, time.Minute)
	view := chartsOf(samples, []string{"n1", "n2"})
	if got := linesOf(view.Charts[0]); got != "entries: 20 _ 19 appends: _ _ _" {
		t.Errorf("lines: %s", got)
	}
	if !slices.Equal(view.Missing, []string{"n1"}) || !slices.Equal(view.Charts[0].Partial, []bool{false, true, true}) {
		t.Errorf("samples of %v are missing at %v", view.Missing, view.Charts[0].Partial)
	}
	if samples := h.merge(nil, time.Minute); samples != nil {
		t.Errorf("a role that can read no samples sees %v", samples)
	}
	samples = h.merge([]sample{appended(15+keptSeconds, "n2", 1)}, time.Minute)
	if len(samples) != 1 || len(h.samples) != 2 {
		t.Errorf("an hour later, %d samples are shown and %d kept", len(samples), len(h.samples))
	}
}

// A conflict of versions must not be drawn as a failure.
func TestChartsOfConflicts(t *testing.T) {
	for want, s := range map[string]sample{
		"rejected: 3":           {Failed: new(3.0), Rejected: new(3.0)},
		"rejected: 1 failed: 2": {Failed: new(3.0), Rejected: new(1.0)},
	} {
		if got := linesOf(chartsOf([]sample{s}, nil).Charts[0]); got != "entries: _ appends: _ "+want {
			t.Errorf("%s; want %s", got, want)
		}
	}
}
