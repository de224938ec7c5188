package segment

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// TestSummaries: merged segments yield exactly the blocks whose least and greatest values enclose a part of the range.
func TestSummaries(t *testing.T) {
	const first, summarized = 6, 4
	random, dir := rand.New(rand.NewPCG(1, 2)), Disk(t.TempDir())
	values, next := make([]Value, first), Segment{Stream: 1, Index: 7, Summarized: summarized, After: replication.Position{ID: first - 1}}
	var parts []Segment
	for _, size := range []int{1, 1, 3000, 7, 2, 2500} {
		draft := NewDraft(next, 0)
		for range size {
			v := Value{HasRank: len(values)/50%9 != 3, Rank: Rank{1, uint64(len(values) + random.IntN(40))}}
			if random.IntN(300) == 0 {
				v = Value{Null: true}
			}
			draft.Add(replication.Position{ID: replication.EntryID(len(values))}, &v)
			values = append(values, v)
		}
		if err := draft.Write(dir); err != nil {
			t.Fatal(err)
		}
		parts, next.After = append(parts, draft.Segment), draft.Last
	}
	if err := Merge(t.Context(), dir, parts); err != nil {
		t.Fatal(err)
	}
	merged, ok := Parse(Merged(parts).Name())
	r, err := Open(dir, merged)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	for i := range 300 {
		low, from := random.Uint64N(6000), first+random.IntN(2)*random.IntN(3000)
		wanted := Range{Low: Rank{1, low}, High: Rank{1, low + random.Uint64N(1<<(i%14))}, Null: i%3 == 0}
		var got, want []int
		for id := from; id < len(values); id++ {
			var null, below, above bool
			for _, v := range values[id-id%summarized : min(id-id%summarized+summarized, len(values))] {
				null, below, above = null || v.Null, below || v.HasRank && v.Rank[1] <= wanted.High[1], above || v.HasRank && v.Rank[1] >= low
			}
			if null && wanted.Null || below && above {
				want = append(want, id)
			}
		}
		r.Overlapping(wanted, replication.EntryID(from), merged.Last.ID, i%2 == 0, func(from, to replication.EntryID) bool {
			for id := from; id <= to; id++ {
				got = append(got, int(id))
			}
			return true
		})
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("%+v from %d: got %v, want %v", wanted, from, got, want)
		}
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

// TestOutliers: three wrong clocks hide no entry, and add no block to a range of the right times, except in the part of a
// merged segment that was written without gaps.
func TestOutliers(t *testing.T) {
	const summarized, old, now = 64, 200, 5 << 40
	dir, next := Disk(t.TempDir()), Segment{Stream: 1, Index: 7, Summarized: summarized}
	rankOf := func(id replication.EntryID) Rank {
		clocks := []uint64{now, 0, now, 9 << 40, now, now, 2 << 40}
		return Rank{1, clocks[int(id)%len(clocks)] + uint64(id^5)}
	}
	var parts []Segment
	for _, size := range []int{old, 1, 2500, 30, 900} {
		draft := NewDraft(next, 0)
		for range size {
			draft.Add(replication.Position{ID: draft.Last.ID + 1}, &Value{HasRank: true, Rank: rankOf(draft.Last.ID + 1)})
		}
		if err := draft.Write(dir); err != nil {
			t.Fatal(err)
		}
		parts, next.After, next.Gaps = append(parts, draft.Segment), draft.Last, MaxGaps
	}
	if err := Merge(t.Context(), dir, parts); err != nil {
		t.Fatal(err)
	}
	merged, ok := Parse(Merged(parts).Name())
	r, err := Open(dir, merged)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	for id := merged.First(); id <= merged.Last.ID; id++ {
		found, candidates := false, 0
		r.Overlapping(Range{Low: rankOf(id), High: rankOf(id)}, 1, merged.Last.ID, false, func(from, to replication.EntryID) bool {
			found, candidates = found || (from <= id && id <= to), candidates+int(to-from)+1
			return true
		})
		if !found || candidates > old+2*summarized {
			t.Fatalf("entry %d: found is %t, among %d candidates", id, found, candidates)
		}
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

// TestReleasedNames: the files of a key keep their names, or a node would build them again after its upgrade.
func TestReleasedNames(t *testing.T) {
	const name = "21-2-100-00000000000000ab-300-00000000000000cd.v1"
	want := Segment{Stream: 21, Column: 2, After: replication.Position{ID: 100, Chain: 0xab}, Last: replication.Position{ID: 300, Chain: 0xcd}}
	for _, suffix := range []string{"", ".blind"} {
		want.Blind = suffix != ""
		if got, ok := Parse(name + suffix); !ok || got != want {
			t.Errorf("%s%s is read as %+v", name, suffix, got)
		}
	}
}
