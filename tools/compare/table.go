package main

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/tools/contest"
)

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

// addPair adds the figures that both runs of a pair have. They have had the same loads in the same order.
func addPair(table *contest.Table, olds, news []result) {
	for i, r := range news {
		for _, f := range figures {
			if before, now := f.of(olds[i]), f.of(r); before > 0 && now > 0 {
				m := contest.Metric{Title: fmt.Sprintf("%d %s: %s", i+1, r.Load, f.name), Format: "%.2f", Cost: !f.moreIsBetter}
				table.Add("old", m, before)
				table.Add("new", m, now)
			}
		}
	}
}

func sum(values []float64) (all float64) {
	for _, v := range values {
		all += v
	}
	return all
}
