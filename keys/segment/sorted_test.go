package segment

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

type rankedEntry struct {
	rank Rank
	id   replication.EntryID
}

// TestSortedList fails if a list that is written, merged or cut differs from a stable sort of the ranks, or if a search
// does not find a range in it. The parts have ranks of different widths, and the merged tree has three levels.
func TestSortedList(t *testing.T) {
	random, dir := rand.New(rand.NewPCG(1, 2)), Disk(t.TempDir())
	withPrefix := func(prefix string, most uint64) func() Rank {
		return func() Rank { return RankOf(binary.BigEndian.AppendUint64([]byte(prefix), random.Uint64N(most))) }
	}
	var all []rankedEntry
	var parts []Segment
	next := Segment{Stream: 1, Index: 7, Summarized: 64, Width: 1}
	for _, part := range []struct {
		entries int
		rank    func() Rank
	}{
		{1, func() Rank { return Rank{} }},
		{3000, withPrefix("", 1<<63)},
		{9000, withPrefix("order-", 500)},
		{700, func() Rank { return Rank{uint64(len(all)) << 40} }},
		{9000, withPrefix("https://example.com/shop", 1<<20)},
		{300, func() Rank { return Rank{5, 0, random.Uint64N(2), random.Uint64N(9)} }},
	} {
		draft, before := NewDraft(next, 0), len(all)
		for range part.entries {
			id, v := draft.Last.ID+1, Value{Rank: part.rank(), HasRank: true}
			if id%11 == 0 {
				v = Value{Null: true}
			} else {
				all = append(all, rankedEntry{v.Rank, id})
			}
			draft.Add(replication.Position{ID: id}, &v)
		}
		if err := draft.Write(dir); err != nil {
			t.Fatal(err)
		}
		checkSorted(t, dir, draft.Segment, all[before:])
		parts, next.After = append(parts, draft.Segment), draft.Last
	}
	if err := Merge(t.Context(), dir, parts); err != nil {
		t.Fatal(err)
	}
	checkSorted(t, dir, Merged(parts), all)
	rest, err := Cut(t.Context(), dir, Merged(parts), all[5000].id)
	if err != nil {
		t.Fatal(err)
	}
	checkSorted(t, dir, rest, all[5000:])
}

func checkSorted(t *testing.T, dir Dir, s Segment, want []rankedEntry) {
	t.Helper()
	want = slices.SortedStableFunc(slices.Values(want), func(a, b rankedEntry) int { return a.rank.Compare(b.rank) })
	parsed, ok := Parse(s.Name())
	r, err := Open(dir, parsed)
	if !ok || err != nil || s.Ranked != len(want) {
		t.Fatalf("%s: parsed is %t, %v; want %d ranks", s.Name(), ok, err, len(want))
	}
	for i := range want {
		if rank, id := r.Sorted(i); want[i] != (rankedEntry{rank, id}) {
			t.Fatalf("%s: record %d is %x of entry %d, want %x", s.Name(), i, rank, id, want[i])
		}
	}
	for i := 0; i < len(want); i += 1 + len(want)/40 {
		low, high := want[i].rank, want[min(2*i, len(want)-1)].rank
		for _, wanted := range []Range{{Low: low, High: high}, Above(low).Intersect(Below(high)), Above(high), Below(low)} {
			var ids []replication.EntryID
			for _, e := range want {
				if e.id > s.First() && wanted.Has(&Value{Rank: e.rank, HasRank: true}) {
					ids = append(ids, e.id)
				}
			}
			begin, end := r.Locate(&wanted)
			if got := r.AppendSorted(nil, begin, end, s.First()+1, s.Last.ID); !slices.Equal(got, ids) {
				t.Fatalf("%s: %v has the entries %v, want %v", s.Name(), wanted, got, ids)
			}
		}
	}
	if nulls, _, _ := r.Count(NullHash, s.First(), s.Last.ID); nulls != s.Len()-len(want) {
		t.Errorf("%s has %d nulls", s.Name(), nulls)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	if piece, err := ReadPiece(dir, s, 0, 1<<30); err != nil || uint64(len(piece)) < s.Bytes() {
		t.Errorf("%s: a copy has %d of %d bytes: %v", s.Name(), len(piece), s.Bytes(), err)
	}
}

// BenchmarkBuild writes four segments of scattered values and merges them, with and without sorted lists.
func BenchmarkBuild(b *testing.B) {
	const entries = 50_000
	for name, rankOf := range map[string]func(n uint64) Rank{
		"integers": func(n uint64) Rank { return Rank{1<<63 | n} },
		"texts":    func(n uint64) Rank { return RankOf(fmt.Appendf(nil, "order-%09d", n)) },
	} {
		values := make([]Value, 4*entries)
		for i := range values {
			n := rand.Uint64N(1e9)
			values[i] = Value{Hash: HashOf(fmt.Append(nil, n)), Rank: rankOf(n), HasHash: true, HasRank: true}
		}
		for width, kind := range []string{"summarized", "sorted"} {
			b.Run(name+"/"+kind, func(b *testing.B) {
				dir := Disk(b.TempDir())
				for b.Loop() {
					var parts []Segment
					next := Segment{Stream: 1, Index: 7, Summarized: 256, Gaps: MaxGaps, Width: width}
					for some := range slices.Chunk(values, entries) {
						draft := NewDraft(next, entries)
						for i := range some {
							draft.Add(replication.Position{ID: draft.Last.ID + 1}, &some[i])
						}
						if err := draft.Write(dir); err != nil {
							b.Fatal(err)
						}
						parts, next.After = append(parts, draft.Segment), draft.Last
					}
					if err := Merge(b.Context(), dir, parts); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
