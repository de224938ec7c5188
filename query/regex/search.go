package regex

import (
	"strings"
	"unicode/utf8"
)

// The constant nowhere is the position that a search returns if it finds nothing.
const nowhere = -1

// A search finds the matches in one text, from left to right.
type search struct {
	*cache
	*workspace
	text     string
	host     Host
	reserved reservation
	work     int // steps since the host was asked
	err      error

	// A search first tries one start position after the other. The field wasted counts the steps of failed tries. Once
	// that count exceeds the remaining length of the text, the search finds all positions at which a match starts in
	// one backward pass, and sets the field marked.
	wasted int
	marked bool

	bounds []int // of the current match and its groups
}

// Match reports whether a text has a match.
func (p *Pattern) Match(host Host, text string) (bool, error) {
	s := p.search(host, text, 0)
	defer s.reserved.release()
	start, _ := s.find(0, short)
	return start != nowhere, s.close()
}

// Want says which matches a caller needs.
type Want struct {
	From   int // the byte at which the search starts; anchors still see the text before it
	Most   int // the number of matches, or -1 for all
	Groups bool
}

// Each calls visit for each match, with its start and end in bytes. If groups are wanted, their bounds follow, with -1
// for a group that did not participate. The next match overwrites bounds. An empty match may directly follow another
// match.
func (p *Pattern) Each(host Host, text string, want Want, visit func(bounds []int) error) error {
	s := p.search(host, text, want.From)
	defer s.reserved.release()
	for pos := want.From; want.Most != 0; want.Most-- {
		start, end := s.find(pos, p.root.prefers)
		if start == nowhere {
			break
		}
		pos = end
		if start == end {
			pos = s.behind(end)
		}
		s.setBounds(start, end, want.Groups)
		if s.err == nil {
			s.err = visit(s.bounds)
		}
	}
	return s.close()
}

// tryCost is what trying a start costs besides the characters that it reads, in steps.
const tryCost = 8

func (s *search) find(from int, prefers greed) (start, end int) {
	for start = s.nextStart(from); start != nowhere; start = s.nextStart(s.behind(start)) {
		if s.whole == nil {
			s.whole = s.automaton(task{node: s.root})
		}
		end, stop := s.scan(s.whole, start, len(s.text), prefers, nil, &s.tried)
		if s.spend(tryCost) && end != nowhere {
			return start, end
		}
		s.wasted += tryCost + stop - start
	}
	return nowhere, nowhere
}

// nextStart returns the first position from pos on at which a match may start.
func (s *search) nextStart(pos int) int {
	switch {
	case pos > len(s.text) || s.err != nil || (s.anchored && pos > 0):
		return nowhere
	case s.anchored:
		return 0
	case !s.marked && s.wasted > len(s.text)-pos:
		s.marked = true
		s.markStarts(task{node: s.root, mode: backwardAnywhere}, pos, len(s.text), &s.starts)
		fallthrough
	case s.marked:
		return s.starts.from(pos)
	}
	skipped := strings.Index(s.text[pos:], s.prefix)
	if skipped < 0 {
		return nowhere
	}
	return pos + skipped
}

// The method behind returns the position after the character at pos. At the end of the text, the result exceeds the
// text's length.
func (s *search) behind(pos int) int {
	_, width := s.charAt(pos)
	return pos + width
}

func (s *search) charAt(pos int) (r rune, width int) {
	if pos >= len(s.text) {
		return edge, 1
	}
	return utf8.DecodeRuneInString(s.text[pos:])
}

func (s *search) charBefore(pos int) (r rune, width int) {
	if pos <= 0 {
		return edge, 1
	}
	return utf8.DecodeLastRuneInString(s.text[:pos])
}

// spend counts steps, and reports whether the search may go on.
func (s *search) spend(steps int) bool {
	s.work += steps
	if s.work > 1<<16 && s.err == nil {
		s.work, s.err = 0, s.host.Interrupted()
	}
	return s.err == nil
}
