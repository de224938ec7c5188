package fuzztest

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A mutator makes small random changes to the arguments of a target.
type mutator struct {
	*rand.Rand
	seeds [][]any // the sources of the pieces that it inserts
}

// variation returns a copy of seed with a few changes.
func (m mutator) variation(seed []any) []any {
	input := slices.Clone(seed)
	for range 1 + m.IntN(4*len(input)) {
		i := m.IntN(len(input))
		other := seed[i]
		if len(m.seeds) > 0 {
			other = m.seeds[m.IntN(len(m.seeds))][i]
		}
		input[i] = m.change(input[i], other)
	}
	return input
}

// change returns a variation of the given value. The second argument is the corresponding value of another seed.
func (m mutator) change(value, other any) any {
	switch v := value.(type) {
	case []byte:
		return m.edit(v, other.([]byte))
	case string:
		return string(m.edit([]byte(v), []byte(other.(string))))
	case bool:
		return !v
	case int:
		return other.(int) + m.IntN(41) - 20
	case uint32:
		return other.(uint32) + m.Uint32N(3) - 1
	}
	panic(fmt.Sprintf("fuzztest: no variations of a %T", value))
}

// edges are the bytes that most often expose bugs in lengths, signs, encodings and quoting.
const edges = "\x00\x01\x7f\x80\xff\n\r\t '\"\\"

// edit returns a copy of data in which one piece is replaced.
func (m mutator) edit(data, other []byte) []byte {
	from, to := m.piece(data)
	var piece []byte
	switch m.IntN(7) {
	case 0: // the piece is deleted
	case 1: // everything from the piece on is deleted
		to = len(data)
	case 2:
		piece = slices.Repeat(data[from:to], 2+m.IntN(8))
	case 3:
		piece = slices.Repeat([]byte{edges[m.IntN(len(edges))]}, to-from)
	case 4:
		piece, to = []byte{byte(m.Uint32())}, min(from+1, len(data))
	case 5:
		to = from
		fallthrough
	case 6:
		start, end := m.piece(other)
		piece = other[start:end]
	}
	return slices.Concat(data[:from], piece, data[to:])
}

// piece returns the bounds of a part of data, most often a short one.
func (m mutator) piece(data []byte) (from, to int) {
	from = m.IntN(len(data) + 1)
	return from, min(from+1+m.IntN(1<<m.IntN(6)), len(data))
}
