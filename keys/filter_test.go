package keys

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

const (
	testIndex    = segment.Fingerprint(9)
	endlessEntry = 77 // its evaluation ends only with its context
)

// byTens ranks an entry by its id, and hashes the tens of that id, up to 50.
var byTens = Definition{Fingerprint: testIndex, Summarized: 4, NewEvaluator: func(ctx context.Context) Evaluator {
	return func(e *replication.Entry, v *segment.Value) {
		if v.Failed = e.ID == endlessEntry; v.Failed {
			<-ctx.Done()
			return
		}
		*v = segment.Value{Hash: tens(min(int(e.ID)/10, 50)).Hashes[0], Rank: segment.Rank{uint64(e.ID)}, HasHash: true, HasRank: true}
	}
}}

func tens(n int) Filter {
	return Filter{Kind: Equal, Index: testIndex, Hashes: []segment.Hash{segment.HashOf([]byte{byte(n)})}}
}

func between(low, high uint64) Filter {
	return Filter{Kind: Within, Index: testIndex, Range: segment.Range{Low: segment.Rank{low}, High: segment.Rank{high}}}
}

// wantCandidates reads a filter in both directions.
func (f *fixture) wantCandidates(x *Index, filter Filter, want ...span) {
	f.Helper()
	for _, order := range []direction{ascending, descending} {
		read := engine.ReadRequest{Stream: testStream, Config: f.config, Descending: bool(order)}
		scan, err := x.Read(f.Context(), Request{ReadRequest: read, Filter: &filter})
		f.must(err)
		var got []span
		for left := (span{1, 1 << 20}); scan.Next(f.Context()); {
			for _, e := range append([]replication.Entry{*scan.Entry()}, scan.Ahead()...) {
				if !left.has(e.ID) {
					f.Fatalf("%+v: entry %d is out of order", filter, e.ID)
				}
				got, left = append(got, span{e.ID, e.ID}), order.after(left, e.ID)
			}
		}
		f.must(scan.Err())
		f.must(scan.Close())
		if got = union(got); !slices.Equal(got, want) {
			f.Errorf("%+v, descending %t: got %v, want %v", filter, order, got, want)
		}
	}
}

// TestFilters: the candidates are the matches, the failed entry and those that are not indexed yet, on any node. A look-up
// evaluates the keys of those itself.
func TestFilters(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		f := newFixture(t, 2, dir)
		filterCall.Handle(f.cluster.Nodes[0].Calls, f.index.serveFiltered)
		f.index.others.keep(map[replication.StreamID][]Definition{testStream: {byTens}})
		for range 40 {
			f.append(25, 400)
			f.index.others.round()
		}
		f.append(3, 400)
		if p := f.index.Progress(testStream, testIndex); p.Indexed != 1000 || p.Pending != 3 || p.Failed != 1 {
			t.Fatalf("the progress is %+v", p)
		}
		failed, unindexed, other := span{endlessEntry, endlessEntry}, span{1001, 1003}, f.cluster.Nodes[1]
		key := Filter{Kind: Equal, Hashes: []segment.Hash{segment.HashOf([]byte("5"))}}
		for _, x := range []*Index{f.index, newIndex(Config{Engine: other.Engine, Storage: other.Store, Dir: segment.Disk(t.TempDir()), Batch: testBatch})} {
			f.wantCandidates(x, tens(30), failed, span{300, 309}, unindexed)
			f.wantCandidates(x, tens(50), failed, span{500, 1003})
			f.wantCandidates(x, between(201, 610), failed, span{200, 611}, unindexed)
			f.wantCandidates(x, Filter{Kind: All, Parts: []Filter{between(201, 610), key}}, span{406, 406})
			f.wantCandidates(x, Filter{Kind: Any, Parts: []Filter{key, {Kind: Entries, From: 700, To: 900}}},
				span{6, 6}, span{406, 406}, span{700, 900})
			f.wantCandidates(x, Filter{Kind: Equal, Index: testIndex + 1}, span{1, 1003})
		}
		for _, parts := range [][]Filter{{tens(50), key}, {key, tens(50)}} {
			f.wantCandidates(f.index, AllOf(parts...), span{806, 806})
			s := f.index.newScanner(Request{ReadRequest: engine.ReadRequest{Stream: testStream}}, span{1, 1003})
			if got := s.rarestFirst(f.Context(), AllOf(parts...)); got.Parts[0].Index != segment.Key {
				t.Errorf("the search begins with the common value: %+v", got)
			}
		}
		f.must(os.RemoveAll(dir))
		f.wantCandidates(f.index, tens(30), span{1, 1003})
	})
}
