package regex

import (
	"math/bits"
	"unicode/utf8"
)

// minStride is the least number of bytes between two checkpoints of a scan.
const minStride = 256

// scan runs an automaton forward over text[from:to]. It returns the end of the longest or shortest match, and the
// position at which it stopped reading. If the set ends is not nil, a match must end at one of its positions.
//
// To be sure of the longest match, a scan may read far beyond it, and the next scan would read the same text again.
// The pattern a|a.*b would thus take quadratic time on a text of a's. To prevent that, consecutive scans share the set
// tried. At each checkpoint, a scan adds its places to tried. It stops if none is new, since an earlier scan has
// continued from those places without finding a match.
func (s *search) scan(a *automaton, from, to int, prefers greed, ends, tried *marks) (end, stop int) {
	c, text := s.cache, s.text
	// The set tried records a place at a checkpoint in the bit checkpoint+place. The stride exceeds the number of
	// places, so that the bits of two checkpoints do not overlap.
	stride := max(minStride, 1<<bits.Len(uint(len(a.places))))
	before, _ := s.charBefore(from)
	st, checkpoint := c.start(a, s.kindOf(before)), (from|(stride-1))+1
	end = nowhere
	for pos := from; ; {
		if pos >= checkpoint {
			if !s.spend(stride) || (tried != nil && !addPlaces(tried, checkpoint, st)) {
				return end, pos
			}
			checkpoint += stride
		}
		next, width := (*state)(nil), 1
		if pos < len(text) && text[pos] < utf8.RuneSelf {
			next = st.known(c.ascii[text[pos]])
		}
		if next == nil {
			var r rune
			r, width = s.charAt(pos)
			next = s.read(a, st, r)
		}
		if st = next; st.matched && (ends == nil || ends.has(pos)) {
			end = pos
			if prefers == short {
				return end, pos
			}
		}
		if len(st.places) == 0 || pos >= to {
			return end, pos
		}
		pos += width
	}
}

// addPlaces records the places of a state at a checkpoint, and reports whether any of them is new there.
func addPlaces(tried *marks, checkpoint int, st *state) (isNew bool) {
	for _, place := range st.places {
		isNew = tried.add(checkpoint+int(place)) || isNew
	}
	return isNew
}

// markStarts runs an automaton backward over text[from:to]. It marks each position at which a match starts.
func (s *search) markStarts(t task, from, to int, starts *marks) {
	c, text := s.cache, s.text
	a := c.automaton(t)
	after, _ := s.charAt(to)
	st, checkpoint := c.start(a, s.kindOf(after)), to-minStride
	starts.reset(from)
	for pos := to; pos >= from && len(st.places) > 0; {
		if pos <= checkpoint {
			if !s.spend(minStride) {
				return
			}
			checkpoint -= minStride
		}
		next, width := (*state)(nil), 1
		if pos > 0 && text[pos-1] < utf8.RuneSelf {
			next = st.known(c.ascii[text[pos-1]])
		}
		if next == nil {
			var r rune
			r, width = s.charBefore(pos)
			next = s.read(a, st, r)
		}
		if st = next; st.matched {
			starts.add(pos)
		}
		pos -= width
	}
}

// read returns the state that a character leads to, and computes that state if the cache lacks it. After an
// interruption, read returns a state without places.
func (s *search) read(a *automaton, st *state, r rune) *state {
	c := s.cache
	letter := c.knownLetter(r)
	if next := st.known(letter); next != nil {
		return next
	}
	if c.bytes > cacheBytes+cacheBytesPerPlace*s.root.size {
		c.keepOnly(a)
		st, letter = c.state(a, st.places, st.last, st.matched), 0
	}
	if letter == 0 {
		s.work += len(s.key)
		letter = c.newLetter(r)
	}
	if !s.spend(len(a.places)) {
		return &state{}
	}
	if next := st.known(letter); next != nil {
		return next
	}
	return c.step(a, st, letter)
}
