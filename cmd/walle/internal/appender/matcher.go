package appender

// matcher finds a sequence in a stream of values, by the algorithm of Knuth, Morris and Pratt.
type matcher[T comparable] struct {
	wanted  []T
	border  []int // for each prefix of wanted, the length of its longest proper suffix that is also a prefix
	matched int
}

func newMatcher[T comparable](wanted []T) *matcher[T] {
	m := &matcher[T]{wanted: wanted, border: make([]int, len(wanted)+1)}
	for i := 1; i < len(wanted); i++ {
		m.next(wanted[i])
		m.border[i+1] = m.matched
	}
	m.matched = 0
	return m
}

// next reports whether v completes the sequence. It must not be called again once it has returned true.
func (m *matcher[T]) next(v T) bool {
	for m.matched > 0 && m.wanted[m.matched] != v {
		m.matched = m.border[m.matched]
	}
	if m.wanted[m.matched] == v {
		m.matched++
	}
	return m.matched == len(m.wanted)
}
