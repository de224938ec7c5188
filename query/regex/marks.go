package regex

import "math/bits"

// marks is a set of positions in a text. It can hold only positions at or after a given first position.
type marks struct {
	first int
	words []uint64
}

func (m *marks) reset(first int) { m.first, m.words = first, m.words[:0] }

// add adds a position to the set, and reports whether it is new.
func (m *marks) add(pos int) bool {
	i := uint(pos - m.first)
	if missing := int(i/64) + 1 - len(m.words); missing > 0 {
		m.words = append(m.words, make([]uint64, missing)...)
	}
	old := m.words[i/64]
	m.words[i/64] |= 1 << (i % 64)
	return m.words[i/64] != old
}

func (m *marks) has(pos int) bool {
	i := uint(pos - m.first)
	return i/64 < uint(len(m.words)) && m.words[i/64]&(1<<(i%64)) != 0
}

func (m *marks) remove(pos int) {
	if i := pos - m.first; m.has(pos) {
		m.words[i/64] &^= 1 << (i % 64)
	}
}

// The method from returns the first position in the set that is at least pos, or the constant nowhere.
func (m *marks) from(pos int) int {
	for i := pos - m.first; i/64 < len(m.words); i = (i | 63) + 1 {
		if rest := m.words[i/64] >> (i % 64); rest != 0 {
			return m.first + i + bits.TrailingZeros64(rest)
		}
	}
	return nowhere
}
