package query

import "slices"

// rowIndex finds the numbers of the rows that have a key, in the order in which they were added.
type rowIndex struct {
	keys   keyTable
	chains []rowChain // by the number of the key
	next   []int32    // for each row, the next one with the same key, or -1
}

type rowChain struct{ first, last int32 }

// reserve makes room for the given number of additional rows with distinct keys. That avoids moving all keys each time
// the table grows.
func (x *rowIndex) reserve(rows int) {
	x.keys.reserve(len(x.chains) + rows)
	x.chains, x.next = slices.Grow(x.chains, rows), slices.Grow(x.next, rows)
}

// add appends a row, and reports whether its key is new.
func (x *rowIndex) add(key []byte) (isNew bool) {
	row := x.addWithoutKey()
	number, hash := x.keys.find(key)
	if number < 0 {
		x.keys.add(key, hash)
		x.chains = appendDoubling(x.chains, rowChain{row, row})
		return true
	}
	chain := &x.chains[number]
	x.next[chain.last], chain.last = row, row
	return false
}

func (x *rowIndex) addWithoutKey() (row int32) {
	x.next = appendDoubling(x.next, -1)
	return int32(len(x.next)) - 1
}

// first returns the first row with a key, or -1.
func (x *rowIndex) first(key []byte) int32 {
	if number, _ := x.keys.find(key); number >= 0 {
		return x.chains[number].first
	}
	return -1
}
