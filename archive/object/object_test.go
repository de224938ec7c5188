package object

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/fuzztest"
)

// sample returns an object with entries of these data.
func sample(t testing.TB, frameBytes int, data ...[]byte) (Name, []byte, []replication.Entry) {
	at := replication.Position{ID: 6, Chain: 77}
	w := NewWriter(Header{Stream: 20, Prev: 5, Before: Mark{at, 900}}, frameBytes)
	var entries []replication.Entry
	for i, d := range data {
		e := replication.Entry{ID: at.ID + 1, Term: 1 + replication.Term(i/2)<<60, AppendedAt: 1000 + int64(i), GroupEnd: i%2 == 0, Data: d}
		e.Seal(at.Chain)
		if err := w.Add(&e); err != nil {
			t.Fatal(err)
		}
		entries, at = append(entries, e), e.Position()
	}
	n, stored := w.Finish()
	return n, stored, entries
}

func ignore([]replication.Entry) error { return nil }

func TestRoundTrip(t *testing.T) {
	noise := make([]byte, 9000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	n, stored, want := sample(t, 4096, []byte{}, []byte("a"), bytes.Repeat([]byte("ab"), 50_000), noise, []byte("z"))
	var got []replication.Entry
	_, err := Decode(n, stored, func(frame []replication.Entry) error { got = append(got, frame...); return nil })
	if err != nil || !reflect.DeepEqual(got, want) || n.Frames != 4 || n.Size > 10_000 {
		t.Errorf("%+v has %v, %v", n, got, err)
	}
	if parsed, ok := ParseName(n.String()); !ok || parsed != n {
		t.Errorf("%v is parsed as %+v", n, parsed)
	}
}

// The name covers all bytes, so it changes with the format. Stored objects must stay readable.
func TestFormat(t *testing.T) {
	const want = "0000000000000000007-9-2d5655bdeb3b6754-3e8-3ea-0-be-2-5-83aa63a1f0e95029-4d"
	if n, _, _ := sample(t, 100, []byte("a"), []byte("b"), []byte("c")); n.String() != want {
		t.Errorf("the name is %v", n)
	}
}

func TestEveryChangeIsNoticed(t *testing.T) {
	n, stored, _ := sample(t, 100, []byte("a"), []byte("b"), make([]byte, 5000))
	for i := range stored {
		altered := slices.Clone(stored)
		altered[i] ^= 1 << (i % 8)
		for _, data := range [][]byte{altered, stored[:i]} {
			if _, err := Decode(n, data, ignore); err == nil {
				t.Fatalf("a change at byte %d is not noticed", i)
			}
		}
	}
}

// An entry that was altered in memory, before the frame's checksum was computed, breaks the chain.
func FuzzFrame(seeded *testing.F) {
	f := fuzztest.Varied(seeded)
	n, stored, want := sample(f, 1000, []byte("a"), []byte("b"))
	x, _ := ReadIndex(n, n.Index().Of(stored))
	f.Add(x.Frames[0].Of(stored))
	f.Add(bytes.Replace(x.Frames[0].Of(stored), []byte("a"), []byte("c"), 1))
	f.Add(bytes.Repeat([]byte{0xff}, 12))
	f.Fuzz(func(t *testing.T, frame []byte) {
		x.Frames[0].Sum = xxhash.Sum64(frame)
		if got, err := x.Entries(0, frame, nil); err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("it has %v", got)
		}
	})
}

func TestLink(t *testing.T) {
	var (
		a      = Name{First: 1, Last: 10, Sum: 1}
		b      = Name{First: 11, Last: 20, Prev: 1, Sum: 2}
		c      = Name{First: 21, Last: 30, Prev: 2, Sum: 3}
		later  = Name{First: 31, Last: 40, Prev: 3, Sum: 4}
		orphan = Name{First: 11, Last: 30, Prev: 1, Sum: 5}
		lost   = Name{First: 11, Last: 20, Prev: 1, Sum: 6, Chain: 9}
		again  = Name{First: 11, Last: 20, Sum: 7}
		short  = Name{First: 11, Last: 15, Prev: 1, Sum: 8}
	)
	for name, test := range map[string]struct {
		first        replication.EntryID
		listed, want Manifest
		holes        []Span
	}{
		"uncommitted uploads":  {1, Manifest{a, lost, b, orphan, c, later}, Manifest{a, b, c}, nil},
		"trimmed":              {15, Manifest{a, b, c}, Manifest{b, c}, nil},
		"the first is missing": {5, Manifest{b, c}, Manifest{b, c}, []Span{{5, 10}}},
		"the last is missing":  {1, Manifest{a, b, later}, Manifest{a, b}, []Span{{21, 30}}},
		"another history":      {1, Manifest{a, lost, c}, Manifest{a, c}, []Span{{11, 20}}},
		"written again":        {1, Manifest{a, orphan}, Manifest{a, orphan}, nil},
		"proved by its chain":  {1, Manifest{a, lost, again, c}, Manifest{a, again, c}, nil},
		"not trusted":          {1, Manifest{a, short, c}, Manifest{a, c}, []Span{{11, 20}}},
		"nothing":              {1, nil, nil, []Span{{1, 30}}},
	} {
		all := Span{test.first, 30}
		m := Link(test.listed, all, c.Sum, c.Chain, func(n Name) bool { return n != again && n != short })
		if !slices.Equal(m, test.want) || !slices.Equal(m.Holes(all), test.holes) {
			t.Errorf("%s: %v, without %v", name, m, m.Holes(all))
		}
	}
}
