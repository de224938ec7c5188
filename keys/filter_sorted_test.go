package keys

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

const (
	scatteredEntries = 20_000
	nullEntry        = 12_345
)

func scatteredValue(id replication.EntryID) uint64 { return uint64(id) * 0x9e3779b97f4a7c15 }

var scattered = Definition{Fingerprint: testIndex, Summarized: 256, Sorted: true, NewEvaluator: func(context.Context) Evaluator {
	return func(e *replication.Entry, v *segment.Value) {
		*v = segment.Value{Rank: segment.Rank{scatteredValue(e.ID)}, HasRank: e.ID != nullEntry, Null: e.ID == nullEntry}
	}
}}

// newScattered returns the index on the stream's member, one on a node without a replica, and the sorted values.
func newScattered(t *testing.T) (f *fixture, nodes []*Index, values []uint64) {
	f = newFixture(t, 2, t.TempDir())
	f.open(t.TempDir(), 256)
	filterCall.Handle(f.cluster.Nodes[0].Calls, f.index.serveFiltered)
	reachCall.Handle(f.cluster.Nodes[0].Calls, rpc.Infallible(f.index.reach))
	f.index.others.keep(map[replication.StreamID][]Definition{testStream: {scattered}})
	for range 5 {
		f.append(scatteredEntries/5, 400)
		f.index.others.round()
	}
	for id := replication.EntryID(1); id <= scatteredEntries; id++ {
		if id != nullEntry {
			values = append(values, scatteredValue(id))
		}
	}
	slices.Sort(values)
	other := f.cluster.Nodes[1]
	return f, []*Index{f.index, newIndex(Config{Engine: other.Engine, Storage: other.Store, Dir: segment.Disk(t.TempDir()), Batch: 256})}, values
}

// TestSortedRanges fails if a narrow range of scattered values has other candidates than its entries, or if a wide one is
// not scanned.
func TestSortedRanges(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, nodes, values := newScattered(t)
		for _, x := range nodes {
			for _, c := range []struct {
				first, count int
				null         bool
			}{{0, 100, false}, {7000, 1, true}, {9000, 1200, false}, {len(values) - 100, 100, true}} {
				filter := between(values[c.first], values[c.first+c.count-1])
				filter.Range.Null = c.null
				var want []span
				for id := replication.EntryID(1); id <= scatteredEntries; id++ {
					v := segment.Value{Rank: segment.Rank{scatteredValue(id)}, HasRank: id != nullEntry, Null: id == nullEntry}
					if filter.Range.Has(&v) {
						want = append(want, span{id, id})
					}
				}
				f.wantCandidates(x, filter, union(want)...)
			}
			f.wantCandidates(x, between(values[100], values[9000]), span{1, scatteredEntries})
		}
	})
}

// TestReach fails if a reach does not end with the last of the first values, or is given where it saves nothing.
func TestReach(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, nodes, values := newScattered(t)
		upTo := func(v uint64) *segment.Range { return &segment.Range{High: segment.Rank{v}} }
		later := slices.DeleteFunc(slices.Clone(values), func(v uint64) bool { return v*0xf1de83e19937733d <= 10_000 }) // the inverse factor
		for _, x := range nodes {
			for i, c := range []struct {
				filter Filter
				from   replication.EntryID
				first  First
				want   *segment.Range
			}{
				{first: First{Count: 10}, want: upTo(values[9])},
				{first: First{Count: 10, Filtered: true}, want: upTo(values[9])},
				{first: First{Count: 3, Greatest: true, NullsFirst: true},
					want: &segment.Range{Low: segment.Rank{values[len(values)-3]}, High: segment.MaxRank, Null: true}},
				{filter: between(values[500], math.MaxUint64), first: First{Count: 20}, want: upTo(values[519])},
				{from: 10_001, first: First{Count: 10}, want: upTo(later[9])},
				{filter: between(values[500], values[520]), first: First{Count: 20}},
				{filter: Filter{Kind: Entries, From: 1, To: 100}, first: First{Count: 10}},
				{first: First{Count: 1000}},
			} {
				c.first.Index = testIndex
				req := Request{ReadRequest: engine.ReadRequest{Stream: testStream, Config: f.config, From: c.from}, Filter: &c.filter}
				got, ok := x.Reach(f.Context(), req, engine.Bounds{First: 1, Commit: scatteredEntries}, c.first)
				if ok != (c.want != nil) || ok && got != *c.want {
					t.Errorf("case %d: got %v, %t; want %v", i, got, ok, c.want)
				}
			}
		}
	})
}

// TestReachOfOrderedValues fails if a reader with a filter gets a reach although its scan begins with the first values, or
// gets none although its scan ends with them.
func TestReachOfOrderedValues(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		for _, rises := range []bool{true, false} {
			f, ordered := newFixture(t, 1, t.TempDir()), scattered
			ordered.NewEvaluator = func(context.Context) Evaluator {
				return func(e *replication.Entry, v *segment.Value) {
					*v = segment.Value{Rank: segment.Rank{uint64(e.ID) / 3}, HasRank: true}
					if !rises {
						v.Rank[0] = scatteredEntries/3 - v.Rank[0]
					}
				}
			}
			f.open(t.TempDir(), 256)
			f.index.others.keep(map[replication.StreamID][]Definition{testStream: {ordered}})
			for range 5 {
				f.append(scatteredEntries/5, 400)
				f.index.others.round()
			}
			for _, filter := range []Filter{{}, between(1000, 5000)} {
				for _, first := range []First{{}, {Filtered: true}, {Greatest: true}, {Greatest: true, Filtered: true}} {
					first.Index, first.Count = testIndex, 20
					req := Request{ReadRequest: engine.ReadRequest{Stream: testStream, Config: f.config}, Filter: &filter}
					if _, ok := f.index.Reach(f.Context(), req, engine.Bounds{First: 1, Commit: scatteredEntries}, first); ok == (rises && first.Filtered) {
						t.Errorf("rises %t, %+v in %v: got a reach: %t", rises, first, filter.Range, ok)
					}
				}
			}
		}
	})
}
