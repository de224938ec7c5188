package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"text/tabwriter"
)

// pair holds the results of two runs in a row, for the same loads in the same order.
type pair struct{ old, new []result }

// A figure is one number of a result.
type figure struct {
	name         string
	moreIsBetter bool
	of           func(result) float64
}

var figures = []figure{
	{"rate/s", true, func(r result) float64 { return r.Entries / r.Seconds }},
	{"p50 ms", false, func(r result) float64 { return r.Latency.P50 }},
	{"p99 ms", false, func(r result) float64 { return r.Latency.P99 }},
	{"p99.9 ms", false, func(r result) float64 { return r.Latency.P999 }},
	{"µs nodes", false, func(r result) float64 { return r.Processor.Nodes }},
	{"switches", false, func(r result) float64 { return sum(r.Processor.Switches) }},
	{"written/byte", false, func(r result) float64 { return r.Written }},
	{"resident MiB", false, func(r result) float64 { return slices.Max(append(r.Resident, 0)) / (1 << 20) }},
}

// writeTable writes a row of medians for each figure of each load that has it.
func writeTable(w io.Writer, pairs []pair) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "load\tfigure\told\tnew\tnew/old\t95 % within\tnew is")
	for load, first := range pairs[0].new {
		for _, f := range figures {
			var olds, news, ratios []float64
			for _, p := range pairs {
				if before, now := f.of(p.old[load]), f.of(p.new[load]); before > 0 && now > 0 {
					olds, news, ratios = append(olds, before), append(news, now), append(ratios, now/before)
				}
			}
			if len(ratios) == 0 {
				continue
			}
			within, verdict := "too few pairs", "-"
			if len(ratios) >= minPairs {
				low, high := confidence(ratios)
				within, verdict = fmt.Sprintf("%.2f to %.2f", low, high), f.verdict(low, high)
			}
			fmt.Fprintf(t, "%s\t%s\t%.2f\t%.2f\t%.2f\t%s\t%s\n",
				first.Load, f.name, median(olds), median(news), median(ratios), within, verdict)
		}
	}
	return t.Flush()
}

// verdict judges a ratio that lies between low and high.
func (f figure) verdict(low, high float64) string {
	switch {
	case low <= 1 && 1 <= high:
		return "-"
	case low > 1 == f.moreIsBetter:
		return "better"
	}
	return "WORSE"
}

func sum(values []float64) (all float64) {
	for _, v := range values {
		all += v
	}
	return all
}

func median(samples []float64) float64 {
	s := slices.Sorted(slices.Values(samples))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// minPairs is the least number of samples that confidence needs.
const minPairs = 6

// confidence returns a range that holds the true median with a chance of at least 95 %. It assumes no
// distribution: each sample is below the median or above it, as a coin falls.
func confidence(samples []float64) (low, high float64) {
	s, n := slices.Sorted(slices.Values(samples)), len(samples)
	exactly := math.Pow(0.5, float64(n)) // the chance that k samples are below the median
	k := 0
	for atMost := exactly; atMost <= 0.025 && k < n/2; atMost += exactly {
		exactly *= float64(n-k) / float64(k+1)
		k++
	}
	return s[k-1], s[n-k]
}
