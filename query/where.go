package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// This file decides which entries a scan reads. The planner turns each condition into a term (where_term.go). When a
// scan is opened, or when a join has read its short side, the values in the terms are known. locator.locate then turns
// the terms into a selection, and the scan reads only that selection (scan_narrow.go). A selection may include extra
// rows, since the condition itself is still evaluated.

// access is a way in which a relation finds the rows that satisfy a comparison.
type access uint8

const (
	noAccess access = iota
	byEntry
	byTime
	byVersion // among the entries of one key
	byKey
)

func accessOf(rel relation.Relation, c comparison) access {
	desc := rel.Desc()
	isNumbered := isNumber(c.t) && isNumber(c.operand.typ())
	switch {
	case c.column < 0:
		return noAccess
	case c.column == desc.EntryID && isNumbered:
		return byEntry
	case c.column == desc.AppendedAt && datum.IsMoment(c.t):
		return byTime
	case desc.Key != nil && desc.Key.Version > 0 && c.column == desc.Key.Version && isNumbered:
		return byVersion
	}
	lists := c.isPattern() || (c.op == "=" && datum.HashCompatible(c.operand.typ(), c.t))
	if indexed, ok := implements[relation.Indexed](rel); ok && lists && bareColumn(c.operand) != nil && indexed.HasIndex(c.column) {
		return byKey
	}
	return noAccess
}

// selection is a set of rows: the intersection of its spans, keys and lookups. The zero selection includes all rows.
type selection struct {
	spans   [byKey]relation.Spans // indexed by access; nil is no limit
	keys    []relation.IndexKey
	lookups []relation.Lookup // see where_index.go
}

func selectionOf(by access, spans ...relation.Span) (s selection) {
	s.spans[by] = relation.Union(spans...)
	return s
}

func (s selection) isEmpty() bool {
	return slices.ContainsFunc(s.spans[:], func(spans relation.Spans) bool { return spans != nil && len(spans) == 0 }) ||
		slices.ContainsFunc(s.keys, func(key relation.IndexKey) bool { return len(key.Values) == 0 })
}

// The method along returns the ids, times or versions that the rows may have.
func (s selection) along(by access) relation.Spans {
	if s.spans[by] == nil {
		return relation.Spans{relation.FullSpan()}
	}
	return s.spans[by]
}

func (s *selection) intersect(t selection) {
	for by, spans := range t.spans {
		if s.spans[by] == nil {
			s.spans[by] = spans
		} else if spans != nil {
			s.spans[by] = s.spans[by].Intersect(spans)
		}
	}
	s.keys = append(s.keys, t.keys...)
	s.lookups = append(s.lookups, t.lookups...)
}

// unite returns a selection that includes the rows of all alternatives, and reuses their memory. It keeps each kind of
// restriction, such as spans of entry_id, that all alternatives have. Alternatives that restrict the rows in different
// ways can be expressed only as a relation.Lookup: see eitherOf.
func unite(alternatives []selection) selection {
	if alternatives = slices.DeleteFunc(alternatives, selection.isEmpty); len(alternatives) == 0 {
		return selectionOf(byEntry)
	}
	all := alternatives[0]
	if len(alternatives) > 1 {
		all.lookups = eitherOf(alternatives)
	}
	for _, s := range alternatives[1:] {
		for by, spans := range s.spans {
			if spans == nil || all.spans[by] == nil {
				all.spans[by] = nil
			} else {
				all.spans[by] = append(all.spans[by], spans...)
			}
		}
		all.keys = uniteKeys(all.keys, s.keys)
	}
	for by, spans := range all.spans {
		if spans != nil {
			all.spans[by] = relation.Union(spans...)
		}
	}
	return all
}

// locator turns terms into selections of one relation's rows.
type locator struct {
	rel     relation.Relation
	f       *frame // the frame in which the terms' values are evaluated
	indexes indexSet
}

// finds reports whether a comparison, by itself, saves reading rows.
func (l locator) finds(c comparison) bool {
	by := accessOf(l.rel, c)
	return by != byVersion && (by != noAccess || l.indexes.answering(c) != nil)
}

// locate returns a selection that includes all rows which satisfy a term. If evaluating a value fails, that comparison
// restricts nothing. The condition itself raises the error if a row reaches it.
func (l locator) locate(t term) (s selection) {
	switch t.kind {
	case knownTerm:
		if v, err := t.cond.eval(l.f); err == nil && !v.IsTrue() {
			return selectionOf(byEntry)
		}
	case comparedTerm:
		s, _ = l.compare(t.comparison)
	case andTerm:
		for i := 0; i < len(t.parts) && !s.isEmpty(); i++ {
			s.intersect(l.locate(t.parts[i]))
		}
	case orTerm:
		return unite(mapped(t.parts, l.locate))
	}
	return s
}

// compare is like locate, for one comparison. If it returns an error, the selection includes all rows.
func (l locator) compare(c comparison) (selection, error) {
	if accessOf(l.rel, c) == noAccess && l.indexes.answering(c) == nil {
		return selection{}, nil
	}
	v, err := c.value.eval(l.f)
	if err != nil {
		return selection{}, err
	}
	if c.isList && !v.IsNull() {
		return l.among(c, v.Array().Elems), nil
	}
	return l.among(c, []Value{v}), nil
}

// The method among returns the rows that satisfy a comparison with at least one of the given values.
func (l locator) among(c comparison, values []Value) selection {
	by := accessOf(l.rel, c)
	if by == byKey {
		if s := keysOf(c, values); s.keys != nil {
			return s
		}
	}
	if by == byKey || by == noAccess {
		return l.indexes.among(c, values)
	}
	spans := make([]relation.Span, 0, len(values))
	for _, v := range values {
		switch {
		case v.IsNull():
		case by == byTime:
			spans = append(spans, timesOf(c, v, l.f.run))
		default:
			spans = append(spans, entriesOf(c.op, v))
		}
	}
	return selectionOf(by, spans...)
}
