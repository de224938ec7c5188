package segment

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// written writes segments of some sizes that follow each other, from entry 1 on. Half of the entries have one hash.
func written(t testing.TB, dir Dir, sizes ...int) (parts []Segment, hashes []Hash) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range sizes {
		from := len(hashes)
		for range n {
			hashes = append(hashes, HashOf([]byte{byte(r.IntN(2) * r.IntN(256))}))
		}
		s := Segment{Stream: 7, After: replication.Position{ID: replication.EntryID(from)}}
		s.Last.ID = replication.EntryID(len(hashes))
		draft := NewDraft(s, 0)
		for _, h := range hashes[from:] {
			draft.Add(replication.Position{ID: draft.Last.ID + 1, Chain: s.Last.Chain}, &Value{Hash: h, HasHash: true})
		}
		if err := draft.Write(dir); err != nil {
			t.Fatal(err)
		}
		parts = append(parts, s)
	}
	return parts, hashes
}

// TestSearch compares searches with a loop over the hashes, for trees of one, two and three levels.
func TestSearch(t *testing.T) {
	dir, r := Disk(t.TempDir()), rand.New(rand.NewPCG(3, 4))
	parts, hashes := written(t, dir, 1, blockRecords, blockRecords+1, 5000, blockRecords*blockRecords)
	if err := Merge(t.Context(), dir, parts); err != nil {
		t.Fatal(err)
	}
	for _, s := range append(parts, Merged(parts)) {
		reader, err := Open(dir, s)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 24 {
			h, most, last := HashOf([]byte{byte(i % 3 * r.IntN(256))}), 1+r.IntN(2000), i%2 == 0
			from, to := s.First(), s.Last.ID
			if i%4 < 2 {
				from += replication.EntryID(r.IntN(s.Len()))
				to -= replication.EntryID(r.IntN(int(to-from) + 1))
			}
			var want []replication.EntryID
			for id := from; id <= to; id++ {
				if hashes[id-1] == h {
					want = append(want, id)
				}
			}
			most = min(most, max(len(want), 1))
			if last {
				want = want[max(len(want)-most, 0):]
			}
			if got := reader.Append(nil, h, from, to, most, last); !slices.Equal(got, want[:min(most, len(want))]) {
				t.Fatalf("%s, %d of %d..%d, last %t: got %v, want %v", s.Name(), most, from, to, last, got, want)
			}
		}
		if err := reader.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDamage: a merge must not give damaged records a new checksum.
func TestDamage(t *testing.T) {
	for name, damage := range map[string]func(own, other []byte) []byte{
		"a bit":          func(own, _ []byte) []byte { own[blockBytes+100] ^= 1; return own },
		"cut off":        func(own, _ []byte) []byte { return own[:blockBytes] },
		"zeros":          func(own, _ []byte) []byte { return make([]byte, len(own)) },
		"a block twice":  func(own, _ []byte) []byte { copy(own, own[blockBytes:2*blockBytes]); return own },
		"another's file": func(_, other []byte) []byte { return other },
	} {
		dir := Disk(t.TempDir())
		parts, _ := written(t, dir, 1000, 1000)
		own, _ := os.ReadFile(dir.path(parts[0].Name()))
		other, _ := os.ReadFile(dir.path(parts[1].Name()))
		if err := os.WriteFile(dir.path(parts[0].Name()), damage(own, other), 0o600); err != nil {
			t.Fatal(err)
		}
		damaged, ok := errors.AsType[*DamagedError](Merge(t.Context(), dir, parts))
		if names, _ := dir.List(); !ok || damaged.Segment != parts[0] || len(names) != 2 {
			t.Errorf("%s: the merge ends with %v, and leaves %v", name, damaged, names)
		}
	}
}

func TestParse(t *testing.T) {
	s := Segment{Stream: 7, Column: 2,
		After: replication.Position{ID: 10, Chain: 1 << 63}, Last: replication.Position{ID: 20, Chain: 5}}
	if got, ok := Parse(s.Name()); !ok || got != s {
		t.Errorf("%s is read as %v, %t", s.Name(), got, ok)
	}
	for _, name := range []string{"new", s.Name() + "~", Segment{After: s.Last, Last: s.After}.Name()} {
		if _, ok := Parse(name); ok {
			t.Errorf("%s is taken for a segment", name)
		}
	}
}

// TestCache: a file stays readable for its reader when the cache gives it up, and a removed one is not found again.
func TestCache(t *testing.T) {
	dir := NewCache(Disk(t.TempDir()))
	parts, hashes := written(t, dir, slices.Repeat([]int{1}, cachedFiles+3)...)
	var readers []*Reader
	for _, s := range parts {
		r, err := Open(dir, s)
		if err != nil {
			t.Fatal(err)
		}
		readers = append(readers, r)
	}
	if len(dir.open) != cachedFiles {
		t.Errorf("%d files are kept open", len(dir.open))
	}
	last := parts[len(parts)-1]
	if err := dir.Remove(last.Name()); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, last); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a removed file is opened with %v", err)
	}
	dir.Close()
	for i, r := range readers {
		file, id := r.file, parts[i].Last.ID
		if ids, err := r.Append(nil, hashes[i], id, id, 1, false), r.Close(); len(ids) != 1 || err != nil {
			t.Errorf("segment %d has %v: %v", i, ids, err)
		}
		if _, err := file.ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
			t.Errorf("the file of segment %d is still open: %v", i, err)
		}
	}
}
