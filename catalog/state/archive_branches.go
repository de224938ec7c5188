package state

import "slices"

// Branches tell the records of a copy of a cluster from those of its original (A9). A cluster that may be a copy commits a
// random number after its start, and all its later records list that number.
type Branches struct {
	Numbers []uint64 // the oldest first
	// Committed is the last number that was added twice. A recovery may commit an entry that only its survivor had, and
	// that the other nodes went on without. The second entry shows that the first is no such entry.
	Committed uint64
}

// branchesKept limits Branches.Numbers.
const branchesKept = 64

func (b Branches) with(number uint64) Branches {
	if slices.Contains(b.Numbers, number) {
		return Branches{b.Numbers, number}
	}
	kept := b.Numbers[max(0, len(b.Numbers)+1-branchesKept):]
	return Branches{append(slices.Clip(kept), number), b.Committed}
}

// MayLeadTo reports whether a catalog with these branches can have the given Numbers later.
func (b Branches) MayLeadTo(later []uint64) bool {
	at := slices.Index(b.Numbers, b.Committed)
	if at < 0 || slices.Contains(later, b.Committed) {
		return true
	}
	// A full list may have dropped the number, but then it has dropped the earlier ones too.
	return len(later) == branchesKept && !slices.ContainsFunc(b.Numbers[:at], func(n uint64) bool { return slices.Contains(later, n) })
}

func (c *coder) branches(b *Branches) {
	repeated(c, &b.Numbers, 8, func(n *uint64) { fixed64(c, n) })
	fixed64(c, &b.Committed)
}
