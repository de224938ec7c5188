package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

const maxDiskLines = 6

// chart is the data from which the browser's script draws a chart.
type chart struct {
	Title   string  `json:"-"`
	Unit    string  `json:"unit"` // "/s", "B/s", "ms", or "" for a count
	Times   []int64 `json:"times"`
	Lines   []line  `json:"lines"`
	Partial []bool  `json:"partial"` // for each time, whether the sample of a node is missing
}

type line struct {
	Label  string     `json:"label"`
	Color  string     `json:"color"`  // a CSS variable
	Values []*float64 `json:"values"` // one for each time; nil is a gap
}

// JSON encodes the chart for an HTML attribute.
func (c chart) JSON() (string, error) {
	text, err := json.Marshal(c)
	return string(text), err
}

type chartsView struct {
	Charts  []chart
	Missing []string // the nodes that lack a sample
}

func (h *history) loadCharts(ctx context.Context, s *session, q params) (any, error) {
	minutes, err := strconv.Atoi(q.Get("minutes"))
	if err != nil || minutes < 1 || minutes > 60 {
		minutes = 15
	}
	samples, err := h.read(ctx, s, time.Duration(minutes)*time.Minute)
	if err != nil || len(samples) == 0 {
		return some(chartsView{}, err)
	}
	var nodes []string
	const sql = "SELECT array_agg(name ORDER BY name) FROM walle.nodes WHERE state <> 'dropped'"
	err = s.conn.QueryRow(ctx, s.note(sql)).Scan(&nodes)
	return some(chartsOf(samples, nodes), err)
}

// timeline holds at least one sample, in the order of time.
type timeline struct {
	samples []sample
	times   []int64  // from the first sample to the last, without holes
	partial []bool   // for each time, whether the sample of a node is missing
	missing []string // the nodes that lack a sample
}

func timelineOf(samples []sample, nodes []string) timeline {
	l := timeline{samples: samples}
	for t := samples[0].Time; t <= samples[len(samples)-1].Time; t += sampleSeconds {
		l.times = append(l.times, t)
	}
	taken := map[sampleID]bool{}
	for _, s := range samples {
		taken[sampleID{s.Time, s.Node}] = true
	}
	l.partial = make([]bool, len(l.times))
	for _, node := range nodes {
		for i, t := range l.times {
			if !taken[sampleID{t, node}] {
				l.partial[i], l.missing = true, append(l.missing, node)
			}
		}
		l.missing = slices.Compact(l.missing)
	}
	return l
}

// over combines the values of all nodes into one value for each time.
func (l timeline) over(combine func(a, b float64) float64, value func(sample) *float64) []*float64 {
	values := make([]*float64, len(l.times))
	for _, s := range l.samples {
		i := (s.Time - l.times[0]) / sampleSeconds
		if v := value(s); v != nil {
			values[i] = new(combine(*cmp.Or(values[i], new(0.0)), *v))
		}
	}
	return values
}

func (l timeline) worst(value func(sample) *float64) []*float64 {
	return l.over(func(a, b float64) float64 { return max(a, b) }, value)
}

// sum adds up a value of all nodes, for each time. Where a node's sample is missing, a sum of zero becomes a gap,
// because that node may have done all the work.
func (l timeline) sum(value func(sample) *float64) []*float64 {
	values := l.over(func(a, b float64) float64 { return a + b }, value)
	for i, v := range values {
		if l.partial[i] && !positive(v) {
			values[i] = nil
		}
	}
	return values
}

func positive(v *float64) bool { return v != nil && *v > 0 }

// appendLines returns the lines of the chart of appends. It shows rejections apart from failures of the cluster,
// because a version conflict is normal in an event store.
func appendLines(l timeline) []line {
	lines := []line{
		{"entries", "--line-1", l.sum(func(s sample) *float64 { return s.Entries })},
		{"appends", "--line-2", l.sum(func(s sample) *float64 { return s.Appends })},
	}
	for _, rare := range []line{
		{"rejected", "--line-6", l.sum(func(s sample) *float64 { return s.Rejected })},
		{"failed", "--line-bad", l.sum(func(s sample) *float64 {
			if s.Rejected == nil {
				return nil
			}
			return new(*s.Failed - *s.Rejected)
		})},
	} {
		if slices.ContainsFunc(rare.Values, positive) {
			lines = append(lines, rare)
		}
	}
	return lines
}

// chartsOf builds the charts of the overview. samples must be non-empty and ordered by time, and nodes lists the names
// of the cluster's nodes.
func chartsOf(samples []sample, nodes []string) chartsView {
	l := timelineOf(samples, nodes)
	var disks []line
	for i, name := range slowestDisks(samples) {
		disks = append(disks, line{printable(name), fmt.Sprintf("--line-%d", i+1), l.worst(func(s sample) *float64 {
			if s.Node != name {
				return nil
			}
			return s.SyncedSlow
		})})
	}
	return chartsView{Missing: l.missing, Charts: []chart{
		{"Appends", "/s", l.times, appendLines(l), l.partial},
		{"Append latency, slowest node", "ms", l.times, []line{
			{"p99", "--line-3", l.worst(func(s sample) *float64 { return s.AppendSlow })},
			{"median", "--line-1", l.worst(func(s sample) *float64 { return s.AppendMedian })},
		}, l.partial},
		{"Throughput", "B/s", l.times, []line{
			{"appended", "--line-1", l.sum(func(s sample) *float64 { return s.AppendedBytes })},
			{"read", "--line-2", l.sum(func(s sample) *float64 { return s.ReadBytes })},
		}, l.partial},
		{"Disk sync, p99", "ms", l.times, disks, l.partial},
	}}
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
