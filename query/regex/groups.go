package regex

import (
	"slices"
	"strings"
)

func (s *search) setBounds(start, end int, groups bool) {
	s.bounds = append(slices.Grow(s.bounds[:0], 2+2*s.groups), start, end)
	if groups {
		for range s.groups {
			s.bounds = append(s.bounds, nowhere, nowhere)
		}
		s.divide(s.root, start, end)
	}
}

// divide finds the bounds of the groups in n, given that n matches text[from:to]. It follows PostgreSQL's rules, and
// reads that text at most three times for each part of the pattern.
func (s *search) divide(n *node, from, to int) {
	if !n.captures || from == nowhere || to == nowhere || !s.spend(tryCost) {
		return
	}
	switch n.op {
	case group:
		s.bounds[2*n.number], s.bounds[2*n.number+1] = from, to
		s.divide(n.parts[0], from, to)
	case choice:
		for _, part := range n.parts {
			if s.matches(part, from, to) {
				s.divide(part, from, to)
				return
			}
		}
	case sequence:
		s.divideSequence(n, from, to)
	case repeat:
		s.divide(n.parts[0], s.lastRound(n, from, to), to)
	}
}

func (s *search) matches(n *node, from, to int) bool {
	end, _ := s.scan(s.automaton(task{node: n}), from, to, long, nil, nil)
	return end == to
}

// divideSequence splits a match among the parts of a sequence. Each part in turn takes the longest or shortest text,
// as it prefers, that lets the remaining parts match the rest.
func (s *search) divideSequence(n *node, from, to int) {
	last := len(n.parts) - 1
	for i, part := range n.parts {
		end := to
		switch {
		case i == last:
		case part.width != unbounded:
			end = s.move(from, part.width)
		case i+1 == last && n.parts[last].width != unbounded:
			end = s.move(to, -n.parts[last].width)
		default:
			end = s.endOfPart(n, i, from, to)
		}
		if end == nowhere {
			return
		}
		s.divide(part, from, end)
		from = end
	}
}

// endOfPart returns where part i of a sequence ends. As a shortcut, it first tests whether the part stops at the first
// occurrence of the literal with which the next part starts.
func (s *search) endOfPart(n *node, i, from, to int) int {
	part := task{node: n.parts[i]}
	if separator := n.parts[i+1].literal; separator != "" {
		first := from + strings.Index(s.text[from:to], separator)
		if _, stop := s.scan(s.automaton(part), from, first+1, long, nil, nil); stop == first {
			return first
		}
	}
	s.markStarts(task{node: n, skip: int32(i + 1), mode: backward}, from, to, &s.cuts)
	return s.cut(part, from, to, part.node.prefers, nil)
}

// lastRound returns the start of the last iteration of a repeat, which is the one that captures. It returns nowhere if
// the repeat has no iteration.
func (s *search) lastRound(n *node, from, to int) int {
	part, cuts := n.parts[0], &s.cuts
	switch {
	case n.min > 0: // the earlier rounds together take what the quantifier prefers
		s.markStarts(task{node: part, mode: backward}, from, to, cuts)
		return s.cut(task{node: n, skip: 1}, from, to, n.prefers, nil)
	case from == to && (part.prefers == short || !s.matches(part, from, to)):
		return nowhere
	case from == to || n.max == 1:
		return from
	}
	// Each round in turn takes the longest or the shortest text, as the repeated part prefers, but at least one
	// character.
	for round := int32(1); ; round++ {
		if round == 1 || n.max != unbounded {
			s.rounds.reset(from)
			s.markStarts(task{node: n, skip: round, mode: backward}, from, to, cuts)
		}
		cuts.remove(from)
		end := s.cut(task{node: part}, from, to, part.prefers, &s.rounds)
		if end == to {
			return from
		}
		if end == nowhere || !s.spend(tryCost) {
			return nowhere
		}
		from = end
	}
}

// cut returns the preferred end of a match that starts at the given position. The end must be in s.cuts, which holds
// the positions from which the rest of the pattern can match.
func (s *search) cut(t task, from, to int, prefers greed, tried *marks) int {
	end, _ := s.scan(s.automaton(t), from, to, prefers, &s.cuts, tried)
	return end
}

// move returns the position that is chars characters after pos. A negative chars moves backward.
func (s *search) move(pos, chars int) int {
	for ; chars > 0; chars-- {
		pos = s.behind(pos)
	}
	for ; chars < 0; chars++ {
		_, width := s.charBefore(pos)
		pos -= width
	}
	return pos
}
