package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

const (
	sampleSeconds = 5 // between two samples of walle.metrics
	maxDiskLines  = 6
)

// sample is a row of walle.metrics. Counts are rates per second.
type sample struct {
	Time                                 int64 // seconds since 1970
	Node                                 string
	Appends, Entries, Failed             *float64
	AppendedBytes, ReadBytes             *float64
	AppendMedian, AppendSlow, SyncedSlow *float64 // ms
}

// chart is what the script draws.
type chart struct {
	Title string  `json:"-"`
	Unit  string  `json:"unit"` // "/s", "B/s" or "ms"
	Times []int64 `json:"times"`
	Lines []line  `json:"lines"`
}

type line struct {
	Label  string     `json:"label"`
	Color  string     `json:"color"`  // a CSS variable
	Values []*float64 `json:"values"` // one for each time; nil is a gap
}

// JSON returns the chart for an attribute.
func (c chart) JSON() (string, error) {
	text, err := json.Marshal(c)
	return string(text), err
}

func loadCharts(ctx context.Context, s *session, q params) (any, error) {
	minutes, err := strconv.Atoi(q.Get("minutes"))
	if err != nil || minutes < 1 || minutes > 60 {
		minutes = 15
	}
	// The last second is left out, because not all nodes may have taken that sample yet.
	samples, err := selectAll[sample](ctx, s, fmt.Sprintf(
		`SELECT extract(epoch FROM sampled_at)::bigint, node,
       appends / seconds, appended_entries / seconds, failed_appends / seconds,
       appended_bytes / seconds, read_bytes / seconds, append_p50_ms, append_p99_ms, fsync_p99_ms
FROM walle.metrics
WHERE sampled_at BETWEEN now() - interval '%d minutes' AND now() - interval '1 second' AND seconds > 0
ORDER BY 1`, minutes))
	return some(chartsOf(samples), err)
}

// chartsOf takes samples in the order of their time.
func chartsOf(samples []sample) []chart {
	if len(samples) == 0 {
		return nil
	}
	var times []int64
	for t := samples[0].Time; t <= samples[len(samples)-1].Time; t += sampleSeconds {
		times = append(times, t)
	}
	// over returns a value of all nodes for each time.
	over := func(combine func(a, b float64) float64, value func(sample) *float64) []*float64 {
		values := make([]*float64, len(times))
		for _, s := range samples {
			i := (s.Time - times[0]) / sampleSeconds
			if v := value(s); v != nil {
				values[i] = new(combine(*cmp.Or(values[i], new(0.0)), *v))
			}
		}
		return values
	}
	sum := func(a, b float64) float64 { return a + b }
	worst := func(a, b float64) float64 { return max(a, b) }
	var disks []line
	for i, name := range slowestDisks(samples) {
		disks = append(disks, line{name, fmt.Sprintf("--line-%d", i+1), over(worst, func(s sample) *float64 {
			if s.Node != name {
				return nil
			}
			return s.SyncedSlow
		})})
	}
	appends := []line{
		{"entries", "--line-1", over(sum, func(s sample) *float64 { return s.Entries })},
		{"appends", "--line-2", over(sum, func(s sample) *float64 { return s.Appends })},
	}
	if slices.ContainsFunc(samples, func(s sample) bool { return s.Failed != nil && *s.Failed > 0 }) {
		appends = append(appends, line{"failed", "--line-bad", over(sum, func(s sample) *float64 { return s.Failed })})
	}
	return []chart{
		{"Appends", "/s", times, appends},
		{"Append latency, slowest node", "ms", times, []line{
			{"p99", "--line-3", over(worst, func(s sample) *float64 { return s.AppendSlow })},
			{"median", "--line-1", over(worst, func(s sample) *float64 { return s.AppendMedian })},
		}},
		{"Throughput", "B/s", times, []line{
			{"appended", "--line-1", over(sum, func(s sample) *float64 { return s.AppendedBytes })},
			{"read", "--line-2", over(sum, func(s sample) *float64 { return s.ReadBytes })},
		}},
		{"Disk sync, p99", "ms", times, disks},
	}
}

// slowestDisks returns the names of the nodes that get a line, sorted.
func slowestDisks(samples []sample) []string {
	slowest := map[string]float64{}
	for _, s := range samples {
		slowest[s.Node] = max(slowest[s.Node], *cmp.Or(s.SyncedSlow, new(0.0)))
	}
	names := slices.SortedFunc(maps.Keys(slowest), func(a, b string) int {
		return cmp.Or(cmp.Compare(slowest[b], slowest[a]), cmp.Compare(a, b))
	})
	names = names[:min(len(names), maxDiskLines)]
	slices.Sort(names)
	return names
}
