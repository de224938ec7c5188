package state

import "slices"

// Branches distinguish the archive records of a cloned cluster from those of the original, within timeline 0. In
// release 0.4, a cluster that may be a clone commits a random number after its start, and all its later records list
// that number.
type Branches struct {
	List []Branch // the oldest first
	// Committed is the last number that two catalog entries have added. One entry is not enough: a recovery may commit
	// an entry that only the surviving node had, while the other nodes went on without it. The second entry proves that
	// the first was committed in the normal way.
	Committed uint64
}

// Branch is a random number, and the Revision of the catalog that added it.
type Branch struct{ Number, Since uint64 }

// branchesKept limits Branches.List.
const branchesKept = 64

func (b Branches) with(next Branch) Branches {
	if slices.Contains(b.Numbers(), next.Number) {
		return Branches{b.List, next.Number}
	}
	kept := b.List[max(0, len(b.List)+1-branchesKept):]
	return Branches{append(slices.Clip(kept), next), b.Committed}
}

// Numbers returns the numbers of the branches, as a record in the archive lists them.
func (b Branches) Numbers() (numbers []uint64) {
	for _, branch := range b.List {
		numbers = append(numbers, branch.Number)
	}
	return numbers
}

// MayLeadTo reports whether a future version of this catalog could return the given list from Numbers.
func (b Branches) MayLeadTo(later []uint64) bool {
	own := b.Numbers()
	at := slices.Index(own, b.Committed)
	if at < 0 || slices.Contains(later, b.Committed) {
		return true
	}
	// If the later list is full, b.Committed may have been evicted from it. In that case all earlier numbers were
	// evicted too.
	return len(later) == branchesKept && !slices.ContainsFunc(own[:at], func(n uint64) bool { return slices.Contains(later, n) })
}

func (c *coder) branches(b *Branches) {
	repeated(c, &b.List, 9, func(branch *Branch) {
		fixed64(c, &branch.Number)
		uvarint(c, &branch.Since)
	})
	fixed64(c, &b.Committed)
}
