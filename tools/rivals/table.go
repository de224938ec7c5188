package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"text/tabwriter"
	"time"
)

// metric is what a row of the table shows.
type metric struct {
	title   string
	latency bool // in seconds; otherwise it is a rate
}

func (m metric) format(value float64) string {
	if m.latency {
		return fmt.Sprintf("%.2f ms", 1000*value)
	}
	return fmt.Sprintf("%.0f/s", value)
}

// speedups returns how many times as fast ours was as theirs, in each round.
func (m metric) speedups(ours, theirs []float64) (ratios []float64) {
	if m.latency {
		ours, theirs = theirs, ours
	}
	for round := range ours {
		ratios = append(ratios, ours[round]/theirs[round])
	}
	return ratios
}

// figure is a result of one turn.
type figure struct {
	metric
	value float64
}

// table collects the figures of all rounds.
type table struct {
	entrants []entrant // WALLE is the first
	rows     []row
}

type row struct {
	metric
	rounds map[string][]float64 // by the entrant's name
}

func (t *table) add(entrant string, f figure) {
	i := slices.IndexFunc(t.rows, func(r row) bool { return r.metric == f.metric })
	if i < 0 {
		i, t.rows = len(t.rows), append(t.rows, row{f.metric, map[string][]float64{}})
	}
	t.rows[i].rounds[entrant] = append(t.rows[i].rounds[entrant], f.value)
}

// write writes the medians, and WALLE's speed relative to the best rival.
func (t *table) write(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprint(out, "load\t")
	for _, e := range t.entrants {
		fmt.Fprint(out, e.name, "\t")
	}
	fmt.Fprintln(out, "WALLE's speed beside the best rival")
	for _, r := range t.rows {
		fmt.Fprint(out, r.title, "\t")
		for _, e := range t.entrants {
			cell := "-"
			if values := r.rounds[e.name]; values != nil {
				cell = r.format(median(values))
			}
			fmt.Fprint(out, cell, "\t")
		}
		fmt.Fprintln(out, t.verdict(r))
	}
	return out.Flush()
}

// verdict gives the median and the range of WALLE's speedups over the rival that does best against it.
func (t *table) verdict(r row) string {
	text, least := "-", math.Inf(1)
	for _, e := range t.entrants {
		if !e.rival || r.rounds[e.name] == nil {
			continue
		}
		if ratios := r.speedups(r.rounds[t.entrants[0].name], r.rounds[e.name]); median(ratios) < least {
			least = median(ratios)
			text = fmt.Sprintf("%.2f x %s (%.2f to %.2f)", least, e.name, slices.Min(ratios), slices.Max(ratios))
		}
	}
	return text
}

func median[T float64 | time.Duration](samples []T) T {
	s := slices.Sorted(slices.Values(samples))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}
