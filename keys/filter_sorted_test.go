package keys

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

func scatteredValue(id replication.EntryID) uint64 { return uint64(id) * 0x9e3779b97f4a7c15 }

var scattered = Definition{Fingerprint: testIndex, Summarized: 256, NewEvaluator: func(context.Context) Evaluator {
	return func(e *replication.Entry, v *segment.Value) {
		rank := segment.Rank{scatteredValue(e.ID)}
		*v = segment.Value{Hash: rank.Hash(), Rank: rank, HasHash: true, HasRank: true}
	}
}}

// TestSortedRanges fails if a narrow range of scattered values has other candidates than its entries, or if the first
// rows in the order of those values are wrong or cost a scan.
func TestSortedRanges(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const entries, wanted = 20_000, 10
		f := newFixture(t, 1, t.TempDir())
		f.open(t.TempDir(), 256)
		f.index.others.keep(map[replication.StreamID][]Definition{testStream: {scattered}})
		for range 4 {
			f.append(entries/4, 400)
			f.index.others.round()
		}
		sorted := func(low, high uint64) Filter {
			filter := between(low, high)
			filter.Sorted = true
			return filter
		}
		var values []uint64
		for id := range replication.EntryID(entries) {
			values = append(values, scatteredValue(id+1))
		}
		slices.Sort(values)
		for _, first := range []int{0, 7000, entries - 100} {
			low, high := values[first], values[first+99]
			var want []span
			for id := replication.EntryID(1); id <= entries; id++ {
				if v := scatteredValue(id); low <= v && v <= high {
					want = append(want, span{id, id})
				}
			}
			f.wantCandidates(f.index, sorted(low, high), union(want)...)

			var seen []uint64
			req := Request{ReadRequest: engine.ReadRequest{Stream: testStream, Config: f.config}, Filter: new(sorted(low, math.MaxUint64))}
			req.CutoffAfter, req.Cutoff = wanted, func() Filter {
				slices.Sort(seen)
				if len(seen) < wanted {
					return Filter{}
				}
				return sorted(0, seen[wanted-1])
			}
			scan, err := f.index.Read(f.Context(), req)
			f.must(err)
			read := 0
			for ; scan.Next(f.Context()); read++ {
				if v := scatteredValue(scan.Entry().ID); v >= low {
					seen = append(seen, v)
				}
			}
			f.must(scan.Err())
			f.must(scan.Close())
			slices.Sort(seen)
			if !slices.Equal(seen[:wanted], values[first:][:wanted]) || read > entries/20 {
				t.Errorf("the first values are %v after %d entries, want %v", seen[:wanted], read, values[first:][:wanted])
			}
		}
	})
}
