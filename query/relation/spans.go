package relation

import (
	"cmp"
	"slices"
)

// Spans is a set of numbers. Its spans ascend, and none is empty or touches the next.
type Spans []Span

// Union returns the numbers that are in any of the spans. It reuses their memory, and never returns nil.
func Union(spans ...Span) Spans {
	if spans == nil {
		return Spans{}
	}
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	out := spans[:0]
	for _, s := range spans {
		switch last := len(out) - 1; {
		case s.Empty():
		case last >= 0 && (s.From <= out[last].To || s.From-1 == out[last].To):
			out[last].To = max(out[last].To, s.To)
		default:
			out = append(out, s)
		}
	}
	return out
}

// Intersect returns the numbers that are in both sets. It never returns nil.
func (s Spans) Intersect(t Spans) Spans {
	out := Spans{}
	for len(s) > 0 && len(t) > 0 {
		if both := s[0].Intersect(t[0]); !both.Empty() {
			out = append(out, both)
		}
		if s[0].To < t[0].To {
			s = s[1:]
		} else {
			t = t[1:]
		}
	}
	return out
}

// Hull returns the shortest span that has the whole set.
func (s Spans) Hull() Span {
	if len(s) == 0 {
		return Span{From: 1, To: 0}
	}
	return Span{From: s[0].From, To: s[len(s)-1].To}
}
