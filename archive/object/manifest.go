package object

import (
	"cmp"
	"slices"
	"sort"

	"github.com/walle-log/walle/replication"
)

// Manifest lists the objects of a stream in order. They do not overlap, but some may be missing. It is never changed in
// place.
type Manifest []Name

// Span is the entries First..Last.
type Span struct{ First, Last replication.EntryID }

// Within returns the entries that both spans have.
func (s Span) Within(t Span) Span { return Span{max(s.First, t.First), min(s.Last, t.Last)} }

// Link picks from a listing the objects that hold the entries in want. head and chain are the Sum and the Chain of
// the last such object.
//
// A listing may have other objects with the same ids. They come from uploads that were never committed, and may
// hold entries that a recovery has since lost. So Link follows Prev back from head. If an object is missing, any
// object that ends with the same chain can replace it. If there is no replacement, Link leaves a hole, and
// continues with the next lower object for which trusted returns true.
func Link(listed []Name, want Span, head uint64, chain replication.Chain, trusted func(Name) bool) (m Manifest) {
	bySum := make(map[uint64]Name, len(listed))
	for _, n := range listed {
		bySum[n.Sum] = n
	}
	spare := slices.SortedFunc(slices.Values(listed), func(a, b Name) int {
		return cmp.Or(cmp.Compare(b.Last, a.Last), cmp.Compare(a.First, b.First), cmp.Compare(a.Sum, b.Sum))
	})
	for want.First <= want.Last {
		n, ok := bySum[head]
		ok = ok && n.Last == want.Last
		for ; !ok && len(spare) > 0; spare = spare[1:] {
			n = spare[0]
			ok = n.Last == want.Last && n.Chain == chain || n.Last < want.Last && (n.Sum == head || trusted(n))
		}
		if !ok || n.Last < want.First {
			break
		}
		m, head, chain, want.Last = append(m, n), n.Prev, n.Base, n.First-1
	}
	slices.Reverse(m)
	return m
}

// Find returns the index of the first object that ends at or after an entry, and reports whether that object contains
// the entry.
func (m Manifest) Find(id replication.EntryID) (i int, ok bool) {
	i = sort.Search(len(m), func(i int) bool { return m[i].Last >= id })
	return i, i < len(m) && m[i].First <= id
}

// Next returns the entry after the last object; 0 if there is none.
func (m Manifest) Next() replication.EntryID {
	if len(m) == 0 {
		return 0
	}
	return m[len(m)-1].Last + 1
}

// LeadsTo reports whether the manifest later begins with the successor of m's last object. It is true if m is empty.
func (m Manifest) LeadsTo(later Manifest) bool {
	return len(m) == 0 || (len(later) > 0 && later[0].Follows(m[len(m)-1]))
}

// Within returns the objects that have entries of s.
func (m Manifest) Within(s Span) Manifest {
	if s.First > s.Last {
		return nil
	}
	from, _ := m.Find(s.First)
	to := sort.Search(len(m), func(i int) bool { return m[i].First > s.Last })
	return m[from:to:to]
}

// Holes lists the entries of s that no object has.
func (m Manifest) Holes(s Span) (holes []Span) {
	for _, n := range m.Within(s) {
		if n.First > s.First {
			holes = append(holes, Span{s.First, n.First - 1})
		}
		s.First = n.Last + 1
	}
	if s.First <= s.Last {
		holes = append(holes, s)
	}
	return holes
}

// Bytes returns the size of all objects.
func (m Manifest) Bytes() (sum int64) {
	for i := range m {
		sum += m[i].Size
	}
	return sum
}
