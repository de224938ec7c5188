package segment

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// Rank stands for a value in comparisons: a greater value never has a lower rank, and equal values have the same rank.
// Different values may share a rank too. The first word is the most significant.
type Rank [4]uint64

// RankBytes is the size of a rank.
const RankBytes = 8 * len(Rank{})

// MaxRank is the highest rank. The lowest is the zero value.
var MaxRank = Rank{math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64}

// RankOf returns the rank that begins with some bytes and continues with zeros. It ignores bytes beyond RankBytes.
func RankOf(prefix []byte) (r Rank) {
	var all [RankBytes]byte
	copy(all[:], prefix)
	for i := range r {
		r[i] = binary.BigEndian.Uint64(all[8*i:])
	}
	return r
}

// Bytes is the inverse of RankOf.
func (r *Rank) Bytes() (all [RankBytes]byte) {
	for i, word := range r {
		binary.BigEndian.PutUint64(all[8*i:], word)
	}
	return all
}

// Compare returns -1, 0 or 1, like cmp.Compare.
func (r Rank) Compare(o Rank) int {
	switch {
	case r.below(&o):
		return -1
	case r == o:
		return 0
	}
	return 1
}

func (r *Rank) below(o *Rank) bool {
	for i := range r {
		if r[i] != o[i] {
			return r[i] < o[i]
		}
	}
	return false
}

func (r *Rank) minus(o *Rank) (difference Rank) {
	var borrow uint64
	for i := len(r) - 1; i >= 0; i-- {
		difference[i], borrow = bits.Sub64(r[i], o[i], borrow)
	}
	return difference
}

// width returns the size of the rank without the zero bytes at its end.
func (r *Rank) width() int {
	for i := len(r) - 1; i >= 0; i-- {
		if r[i] != 0 {
			return 8*(i+1) - bits.TrailingZeros64(r[i])/8
		}
	}
	return 0
}

// Range is the set of values whose ranks lie between Low and High, inclusive. If Low is above High, it has no such
// values. It also includes null if Null is set.
type Range struct {
	Low, High Rank
	Null      bool
}

// Above returns the range of the ranks that are greater than r.
func Above(r Rank) Range {
	if r == MaxRank {
		return Range{Low: MaxRank}
	}
	return Range{Low: r.minus(&MaxRank), High: MaxRank} // subtracting MaxRank wraps around, and so adds 1
}

// Below returns the range of the ranks that are less than r.
func Below(r Rank) Range {
	if r == (Rank{}) {
		return Range{Low: MaxRank}
	}
	return Range{High: r.minus(&Rank{len(r) - 1: 1})}
}

// Intersect returns the values that are in both ranges.
func (r Range) Intersect(o Range) Range {
	if r.Low.below(&o.Low) {
		r.Low = o.Low
	}
	if o.High.below(&r.High) {
		r.High = o.High
	}
	r.Null = r.Null && o.Null
	return r
}

// Has reports whether a value may lie in the range.
func (r *Range) Has(v *Value) bool {
	return (v.Null && r.Null) || (v.HasRank && !v.Rank.below(&r.Low) && !r.High.below(&v.Rank))
}
