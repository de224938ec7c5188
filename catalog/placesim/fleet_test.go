package placesim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

const (
	reserve = 1 << 30
	// copyPerTick is how many bytes a copy advances between two plans.
	copyPerTick = 16 << 30
)

type node struct {
	state.Node
	disk, used float64
	away       bool // absent for longer than --repair-after
	retired    bool // drained or lost
}

func (n *node) free() float64 { return n.disk - n.used }
func (n *node) serves() bool  { return !n.away && !n.retired }

type stream struct {
	id     replication.StreamID
	growth float64              // in a week, as a part of its size
	pins   []replication.NodeID // nil unless it is pinned
	copies map[replication.NodeID]float64
}

type fleet struct {
	*testing.T
	random *rand.Rand
	fold   *state.Fold
	cursor state.PlanCursor

	nodes   []*node // by id, from 1
	streams []*stream
	byID    map[replication.StreamID]*stream
	sizes   map[replication.StreamID]float64

	usualSize    float64 // of a new stream
	week         int
	moved, least float64 // bytes
	fullest      float64 // the highest fill of any disk
}

func (f *fleet) node(id replication.NodeID) *node { return f.nodes[id-1] }

func (f *fleet) where(is func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(f.nodes), func(n *node) bool { return !is(n) })
}

func (f *fleet) failf(format string, args ...any) {
	f.Helper()
	f.Fatalf("week %d: %s", f.week, fmt.Sprintf(format, args...))
}

func (f *fleet) apply(c state.Change) state.Desc {
	id := f.fold.Now().Version() + 1
	entry := &replication.Entry{ID: id, Data: state.EncodeChange(state.VersionNewest, state.RequestID(id), c)}
	_, _, out, err := f.fold.Apply(entry)
	if err != nil || out.Err != nil {
		f.failf("%+v: %v, %v", c, err, out.Err)
	}
	return out.Desc
}

// setCopy changes how many bytes of a stream are on a node.
func (f *fleet) setCopy(s *stream, n replication.NodeID, bytes float64) {
	f.node(n).used += bytes - s.copies[n]
	s.copies[n] = bytes
}

func (f *fleet) changing() []state.Desc {
	return slices.Concat(f.fold.Now().Moving(), f.fold.Now().Backfilling())
}

// viewOfDisks and view are those of catalog.Survey.
func (f *fleet) viewOfDisks() state.View {
	disks := make(map[replication.NodeID]state.Disk, len(f.nodes))
	for _, n := range f.nodes {
		disks[n.ID] = state.Disk{Free: n.free(), Total: n.disk, Reserve: reserve}
	}
	away := func(n replication.NodeID) bool { return f.node(n).away }
	return state.View{Away: away, Down: away, Sizes: &state.Sizes{Disks: disks}}
}

func (f *fleet) view() state.View {
	v, arrived := f.viewOfDisks(), make(map[state.Replica]float64)
	for _, d := range f.changing() {
		for n, bytes := range f.byID[d.ID].copies {
			arrived[state.Replica{Stream: d.ID, Node: n}] = bytes
		}
	}
	v.Sizes = f.fold.Now().SumSizes(state.Sizes{Disks: v.Sizes.Disks, Of: f.sizes, Arrived: arrived})
	return v
}

// tick applies one plan, and lets the copies advance. It reports whether anything has happened.
func (f *fleet) tick(v state.View) (busy bool) {
	for _, step := range f.fold.Now().Plan(v, &f.cursor) {
		busy = true
		if d := f.apply(step); d.Config.Old != nil {
			f.checkMove(d)
		}
	}
	for _, d := range f.changing() {
		if d.Config.Majority(func(n replication.NodeID) bool { return !f.node(n).away }) && f.advance(d) {
			busy = true
		}
	}
	return busy
}

// advance does the work of package mover for one tick, and reports whether there was any.
func (f *fleet) advance(d state.Desc) (busy bool) {
	s, size := f.byID[d.ID], f.sizes[d.ID]
	for _, m := range d.Config.Members {
		if has := s.copies[m]; has < size && !f.node(m).away {
			f.setCopy(s, m, min(has+copyPerTick, size))
			f.moved += s.copies[m] - has
			f.checkCopy(d, f.node(m))
			busy = true
		}
	}
	complete := func(nodes []replication.NodeID) (count int) {
		for _, n := range nodes {
			if s.copies[n] >= size && !f.node(n).away {
				count++
			}
		}
		return count
	}
	switch members := d.Config.Members; {
	case d.Config.Old != nil && complete(members) >= min(complete(d.Config.Old), len(members)):
		f.apply(&state.StreamMoved{ID: d.ID, From: d.Config.Number, Members: members})
	case d.Config.Old == nil && complete(members) == len(members):
		f.apply(&state.StreamBackfilled{ID: d.ID, From: d.Config.Number})
		for _, n := range state.Except(slices.Collect(maps.Keys(s.copies)), members) {
			f.setCopy(s, n, 0)
			delete(s.copies, n)
		}
	default:
		return busy
	}
	return true
}

// settle plans until the planner has looked at all streams without finding work. It returns the ticks with work.
func (f *fleet) settle() (ticks int) {
	v := f.view()
	for since := f.cursor; !f.cursor.HasLapped(since); {
		if !f.tick(v) {
			continue
		}
		v, since = f.view(), f.cursor
		ticks++
		if ticks > 1000+len(f.streams) {
			f.failf("the moves do not end")
		}
	}
	return ticks
}
