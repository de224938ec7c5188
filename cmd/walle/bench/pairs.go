package bench

import (
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// comparison holds the results of one load that ran on two programs in turns. A machine's speed drifts, so each turn
// is compared only with the other program's turn in the same round.
type comparison struct {
	Load    string   `json:"load"`
	Against string   `json:"against"`
	Figures []figure `json:"figures"`
}

// figure compares one quantity, such as the rate. It has each program's median, and the quartiles of This/Other over
// the rounds.
type figure struct {
	Name   string     `json:"name"`
	Rounds int        `json:"rounds"`
	This   float64    `json:"this"`
	Other  float64    `json:"other"`
	Ratio  [3]float64 `json:"ratio_quartiles"`
}

// compared lists the figures of a comparison. Each is 0 if a turn has not measured it.
var compared = []struct {
	name string
	of   func(result) float64
}{
	{"rate/s", func(r result) float64 { return r.rate() }},
	{"p25 ms", func(r result) float64 { return orZero(r.Latency).P25 }},
	{"p50 ms", func(r result) float64 { return orZero(r.Latency).P50 }},
	{"p75 ms", func(r result) float64 { return orZero(r.Latency).P75 }},
	{"p99 ms", func(r result) float64 { return orZero(r.Latency).P99 }},
	{"p99.9 ms", func(r result) float64 { return orZero(r.Latency).P999 }},
	{"µs nodes", func(r result) float64 { return orZero(r.Processor).Nodes }},
	{"switches", func(r result) float64 { return sum(orZero(r.Processor).Switches) }},
	{"resident MiB", func(r result) float64 { return sum(r.Resident) / (1 << 20) }},
	{"written a byte", func(r result) float64 { return r.Written }},
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}

func sum[T int64 | float64](values []T) (total float64) {
	for _, v := range values {
		total += float64(v)
	}
	return total
}

// compareAll runs each load on all sites in turns, and compares the first site with each other one.
func (r *report) compareAll(ctx context.Context, sites []*site, specs []spec, turns int) error {
	for _, s := range sites {
		s.peak = sites[0].peak // so that an open loop has the same rate on all
	}
	for _, sp := range specs {
		results, err := r.takeTurns(ctx, sites, sp, turns)
		for i, other := range sites[1:] {
			c := comparison{Load: sp.text, Against: other.demo.Program, Figures: compare(results[0], results[i+1])}
			if c.Figures != nil {
				r.summary.Comparisons = append(r.summary.Comparisons, c)
				c.write(r.out)
			}
		}
		if ctx.Err() != nil {
			r.summary.Interrupted = true
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeTurns runs a load on all sites in turns, and returns the completed turns of each site. The order is reversed in
// every other round, since a turn may be slowed by work that the previous turn left behind.
func (r *report) takeTurns(ctx context.Context, sites []*site, sp spec, turns int) ([][]result, error) {
	results := make([][]result, len(sites))
	for round := range turns {
		fmt.Fprintf(r.progress, "%-24s turn %d of %d\n", sp.text, round+1, turns)
		for i := range sites {
			if round%2 == 1 {
				i = len(sites) - 1 - i
			}
			run := runner{site: sites[i], progress: func(string, bool, interval) {}}
			res, err := run.run(ctx, sp)
			switch {
			case ctx.Err() != nil:
				return results, ctx.Err()
			case err != nil:
				return results, fmt.Errorf("load %s on %s: %w", sp.text, sites[i].demo.Program, err)
			case res.failed() > 0:
				return results, fmt.Errorf("load %s on %s had errors, by SQLSTATE: %v", sp.text, sites[i].demo.Program, res.Errors)
			}
			results[i] = append(results[i], res)
		}
	}
	return results, nil
}

func compare(this, other []result) (figures []figure) {
	for _, c := range compared {
		var these, others, ratios []float64
		for i := range min(len(this), len(other)) {
			if a, b := c.of(this[i]), c.of(other[i]); a > 0 && b > 0 {
				these, others, ratios = append(these, a), append(others, b), append(ratios, a/b)
			}
		}
		if ratios != nil {
			figures = append(figures, figure{c.name, len(ratios), quartiles(these)[1], quartiles(others)[1], quartiles(ratios)})
		}
	}
	return figures
}

// quartiles sorts values, and interpolates between them.
func quartiles(values []float64) (q [3]float64) {
	slices.Sort(values)
	last := len(values) - 1
	for i := range q {
		below, quarters := (i+1)*last/4, (i+1)*last%4
		q[i] = values[below] + (values[min(below+1, last)]-values[below])*float64(quarters)/4
	}
	return q
}

func (c comparison) write(out io.Writer) {
	fmt.Fprintf(out, "%s, against %s\n", c.Load, c.Against)
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "\tthis\tother\tratio\tits quartiles\t")
	for _, f := range c.Figures {
		fmt.Fprintf(t, "%s\t%.2f\t%.2f\t%.2f\t%.2f to %.2f\t\n", f.Name, f.This, f.Other, f.Ratio[1], f.Ratio[0], f.Ratio[2])
	}
	t.Flush() // errors of the output are ignored
	fmt.Fprintln(out)
}
