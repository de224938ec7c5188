package state

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// A large cluster without any network: the real planner and the real fold, and copies that only take time.
// 999 nodes stand in three regions with three zones each, and a million streams have 3 replicas of 100 MiB
// on average, one in each region.
//
//	go test ./catalog/state -run xxx -bench Placement -benchtime 1x
const (
	largeNodes   = 999
	largeZones   = 9
	largeStreams = 1_000_000

	linkBytes     = 500 << 20              // that a node fetches in a second, shared by its copies
	copyLatency   = 300 * time.Millisecond // of a copy without data
	changesSecond = 5000                   // that the catalog accepts
)

func largeModel(b *testing.B) *model {
	m := newModel(b, largeNodes, 0)
	for i := range largeNodes {
		m.stand(replication.NodeID(i+1), zoneOf(i))
	}
	const each = largeNodes / 3 // nodes in a region
	for i := range largeStreams {
		ch := &StreamCreated{Name: fmt.Sprintf("s%07d", i)}
		for region, k := range [3]int{i, 7*i + i/each, 31*i + 5*(i/each)} {
			ch.Members = append(ch.Members, replication.NodeID(3*(k%each)+region+1))
		}
		m.apply(ch)
		size := float64(int64(1<<20) << (i / each % 10))
		m.sizes[replication.StreamID(m.fold.now.version)+firstStream] = size
	}
	for i := range largeNodes {
		m.setDisk(replication.NodeID(i+1), 1<<40)
	}
	return m
}

func zoneOf(i int) string { return fmt.Sprintf("r%d/z%d", i%3, i%largeZones) }

// clone returns a copy that can be changed.
func (m *model) clone() *model {
	return &model{t: m.t, fold: m.fold.Clone(), away: map[replication.NodeID]bool{},
		sizes: m.sizes, disks: maps.Clone(m.disks)}
}

// copying is a move under way.
type copying struct {
	stream  replication.StreamID
	left    float64 // bytes
	ready   time.Duration
	targets []replication.NodeID
}

// result is what a run of the planner took.
type result struct {
	took     time.Duration // simulated
	bytes    float64       // copied
	plans    int
	planning time.Duration // processor time, nearly
	longest  time.Duration
}

// play plans and copies until done returns true. It is told whether a plan has looked at all streams, and
// nothing is left to do.
func (m *model) play(done func(idle bool) bool) (r result) {
	var moves []*copying
	var view View
	var summed replication.EntryID
	coming := make(map[replication.NodeID]int)
	for quiet := 0; !done(quiet > largeStreams/lookedAt && len(moves) == 0); {
		began := time.Now()
		if summed != m.fold.now.version {
			view, summed = m.view(), m.fold.now.version
		}
		steps := m.fold.now.Plan(view, &m.from)
		planned := time.Since(began)
		r.planning += planned
		r.longest = max(r.longest, planned)
		r.plans++
		quiet++
		for _, step := range steps {
			quiet = 0
			m.apply(step)
			if move, ok := step.(*StreamMoved); ok && move.Old != nil {
				c := &copying{stream: move.ID, ready: r.took + copyLatency}
				for _, n := range move.Members {
					if !(replication.Configuration{Members: move.Old}).Has(n) {
						c.targets = append(c.targets, n)
						c.left = m.sizes[move.ID]
						r.bytes += c.left
						coming[n]++
					}
				}
				moves = append(moves, c)
			}
		}
		turn := planEvery
		if len(steps) > 0 {
			turn = max(planSoon, time.Duration(len(steps))*time.Second/changesSecond)
		}
		r.took += turn
		under := moves[:0]
		for _, c := range moves {
			busiest := 0
			for _, n := range c.targets {
				busiest = max(busiest, coming[n])
			}
			c.left -= linkBytes * turn.Seconds() / float64(max(busiest, 1))
			if c.left > 0 || c.ready > r.took {
				under = append(under, c)
				continue
			}
			for _, n := range c.targets {
				coming[n]--
			}
			m.finish(c.stream)
		}
		moves = under
	}
	return r
}

// BenchmarkPlacement tells how long a large cluster needs to restore all replicas, what that copies, and how
// much time the planner needs.
func BenchmarkPlacement(b *testing.B) {
	large := largeModel(b)
	usage := large.view().Sizes.usage
	report := func(b *testing.B, r result, needed float64) {
		b.ReportMetric(r.took.Seconds(), "s-simulated")
		b.ReportMetric(r.bytes/needed, "copied/needed")
		b.ReportMetric(float64(r.planning.Milliseconds())/float64(r.plans), "ms/plan")
		b.ReportMetric(float64(r.longest.Milliseconds()), "ms-longest-plan")
		b.ReportMetric(r.planning.Seconds()/r.took.Seconds()*100, "%-of-a-core")
		b.ReportMetric(0, "ns/op")
	}
	for name, lost := range map[string]func(int) bool{
		"node": func(i int) bool { return i == 500 },
		"zone": func(i int) bool { return zoneOf(i) == zoneOf(4) },
	} {
		b.Run("lose-"+name, func(b *testing.B) {
			for b.Loop() {
				m := large.clone()
				needed, left := 0.0, 0
				for i := range largeNodes {
					if id := replication.NodeID(i + 1); lost(i) {
						m.away[id] = true
						needed += usage[id].held
					}
				}
				r := m.play(func(bool) bool {
					left = 0
					for n := range m.away {
						left += m.fold.now.StreamsOn(n)
					}
					return left == 0
				})
				report(b, r, needed)
			}
		})
	}
	b.Run("join-ten-nodes", func(b *testing.B) {
		for b.Loop() {
			m := large.clone()
			for i := range 10 {
				id := replication.NodeID(largeNodes + i + 1)
				m.stand(id, zoneOf(i))
				m.setDisk(id, 1<<40)
			}
			needed := 10 * usage[1].held * largeNodes / (largeNodes + 10)
			report(b, m.play(func(idle bool) bool { return idle }), needed)
		}
	})
	b.Run("idle", func(b *testing.B) {
		for b.Loop() {
			report(b, large.clone().play(func(idle bool) bool { return idle }), 1)
		}
	})
}

// The pauses of the planner, while nothing moves and while something does.
const planEvery, planSoon = time.Second, 100 * time.Millisecond
