package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// Indexes are chosen when a scan opens, since the value of a parameter may decide whether an expression matches the
// expression of an index.

// indexSet holds the indexes that cover all rows of one scan. The zero value is empty.
type indexSet struct {
	list   []*relation.Index
	scan   *scanNode
	f      *frame
	number func(column int) int // the stream's attnum for a column of the scan
}

// indexes returns the indexes of rel that the scan can use. A partial index qualifies only if the scan's conditions
// imply those of the index.
func (n *scanNode) indexes(rel relation.Relation, f *frame) (set indexSet) {
	viewed, isViewed := rel.(*viewedStream)
	if isViewed {
		rel = viewed.stream
	}
	if rel == nil || len(rel.Desc().Indexes) == 0 || !takesLookups(rel) {
		return set
	}
	desc := rel.Desc()
	set = indexSet{scan: n, f: f, number: desc.Number}
	if isViewed {
		set.number = func(column int) int { return desc.Number(viewed.at[column]) }
	}
	for i := range desc.Indexes {
		x := &desc.Indexes[i]
		if x.Invalid == nil && !slices.ContainsFunc(x.Conditions, func(c string) bool { return !set.holds(c) }) {
			set.list = append(set.list, x)
		}
	}
	return set
}

func takesLookups(rel relation.Relation) bool {
	s, ok := implements[relation.Searchable](rel)
	return ok && s.TakesLookups()
}

// holds reports whether the scan's conditions imply the condition that has the given signature.
func (set indexSet) holds(signature string) bool {
	is := func(cond expr) bool { return set.signature(cond) == signature }
	return slices.ContainsFunc(set.scan.filter, is) || slices.ContainsFunc(set.scan.bounds, func(b bound) bool { return is(b.cond) }) ||
		slices.ContainsFunc(set.scan.terms, func(t scanTerm) bool { return t.kind == comparedTerm && t.op != isNullOp && is(notNull(t.operand)) })
}

func notNull(e expr) expr { return &nullTest{arg: withoutTextLabel(e), not: true} }

// signature returns "" for an expression that no index can have.
func (set indexSet) signature(e expr) string {
	if countNodes(e, 2*maxIndexedParts) == 2*maxIndexedParts || mayHaveEffects(e) {
		return ""
	}
	return signature(e, set.f, set.number)
}

// The method on returns an index on e, or nil if there is no suitable one. For an equality, it prefers an index with
// hashes. Otherwise the index must be able to find ranges, and a sorted index is preferred.
func (set indexSet) on(e expr, equality bool) (found *relation.Index) {
	text := ""
	for _, x := range set.list {
		if !datum.HashCompatible(x.Type, e.typ()) {
			continue
		}
		if text == "" {
			text = set.signature(e)
		}
		switch {
		case text != x.Signature:
		case equality && x.Hashes:
			return x
		case x.Sorted, x.Ranks && (found == nil || !found.Sorted):
			found = x
		}
	}
	return found
}

// answering returns the index that finds the rows which satisfy a comparison, or nil.
func (set indexSet) answering(c comparison) *relation.Index {
	switch t := c.operand.typ(); {
	case set.list == nil:
	case c.isPattern():
		if v, known := fixedValue(c.value, set.f); c.op == "~~" && t == datum.TextOID && (!known || likePrefix(v) != "") {
			return set.on(c.operand, false)
		}
	case c.op == isNullOp || c.op == notNullOp:
		return set.on(c.operand, false)
	case clockOf(c.operand).column != nil && datum.IsMoment(c.t):
		return set.on(clockOf(c.operand).column, false)
	case c.comparesAlike():
		return set.on(c.operand, c.op == "=")
	case datum.IsMoment(t) && datum.IsMoment(c.t):
		return set.on(c.operand, false)
	}
	return nil
}

// comparesAlike reports whether the comparison's value and operand have types with the same hashing and order.
func (c comparison) comparesAlike() bool {
	isFloat := func(t OID) bool { return t == datum.Float4OID || t == datum.Float8OID }
	return datum.HashCompatible(c.operand.typ(), c.t) || isFloat(c.operand.typ()) && isFloat(c.t)
}

// The method among returns the rows that satisfy a comparison with at least one of the given values.
func (set indexSet) among(c comparison, values []Value) selection {
	x := set.answering(c)
	l := relation.Lookup{Kind: relation.LookupAny, Index: x}
	values = slices.DeleteFunc(datum.CloneRow(values), Value.IsNull)
	exact := c.comparesAlike() && clockOf(c.operand).column == nil
	switch {
	case x == nil:
		return selection{}
	case c.op == isNullOp:
		l.Kind = relation.LookupNull
	case c.op == notNullOp:
		l.Kind = relation.LookupRange
	case c.op == "=" && exact && x.Hashes:
		l.Kind, l.Values = relation.LookupEqual, values
	case len(values) > maxAlternatives:
		return selection{}
	default:
		for _, v := range values {
			part := relation.Lookup{Kind: relation.LookupRange, Index: x}
			part.Low, part.High, part.Exclusive = set.rangeOf(x.Type, c, v)
			l.Parts = append(l.Parts, part)
		}
	}
	return selection{lookups: []relation.Lookup{l}}
}

// rangeOf returns the lowest and the highest indexed value that may satisfy a comparison with v. A null result means
// that there is no bound on that side.
func (set indexSet) rangeOf(indexed OID, c comparison, v Value) (low, high Value, exclusive bool) {
	var span relation.Span
	switch {
	case c.isPattern():
		return datum.String(likePrefix(v)), datum.String(likePrefix(v) + "\xff"), false // no text has that byte
	case indexed == datum.TimestamptzOID:
		span = timesOf(c, v, set.f.run)
	case !c.comparesAlike():
		span = localTimesOf(indexed, c, v, set.f.run)
	case v.Kind() == datum.KindInt || v.Kind() == datum.KindTime:
		span = spanOf(c.op, v.Int())
	case c.op[0] == '<':
		return datum.Null, v, c.op == "<"
	case c.op[0] == '>':
		return v, datum.Null, c.op == ">"
	default:
		return v, v, false
	}
	return datum.Int(span.From), datum.Int(span.To), false
}

// localTimesOf returns a span with all dates or timestamps that satisfy a comparison with a moment of another type.
func localTimesOf(t OID, c comparison, v Value, r *run) relation.Span {
	at, slack, span := v.Int(), int64(0), relation.FullSpan()
	if c.t == datum.DateOID {
		at = datum.DateToTimestamp(at)
	}
	if at < span.From/2 || at > span.To/2 { // the sums below would overflow
		return span
	}
	if c.t == datum.TimestamptzOID {
		local := datum.TimeOf(at).In(r.Codec.Style().Location)
		_, offset := local.Zone()
		at, slack = at+int64(offset)*datum.MicrosPerSecond, offsetChange(local).Microseconds()
	}
	if t == datum.DateOID {
		at, slack = at/datum.MicrosPerDay, 1+(slack+datum.MicrosPerDay-1)/datum.MicrosPerDay
	}
	if c.op[0] != '<' {
		span.From = at - slack
	}
	if c.op[0] != '>' {
		span.To = at + slack
	}
	return span
}

// partial returns one look-up for each partial index. Each look-up selects all rows that its index covers.
func (set indexSet) partial() (list []relation.Lookup) {
	for _, x := range set.list {
		if x.Conditions != nil && x.Ranks {
			list = append(list, relation.Lookup{Kind: relation.LookupRange, Index: x, OrNull: true})
		}
	}
	return list
}

// maxAlternatives bounds the parts of a LookupAny, each of which is a search of its own.
const maxAlternatives = 1000

// eitherOf returns a lookup for the union of the alternatives. It returns nil if one alternative includes all rows. It
// also returns nil if no alternative has a lookup, and all share a kind of restriction that the scan can apply
// directly.
func eitherOf(alternatives []selection) []relation.Lookup {
	all := func(has func(selection) bool) bool {
		return !slices.ContainsFunc(alternatives, func(s selection) bool { return !has(s) })
	}
	shareLimit := all(func(s selection) bool { return s.spans[byEntry] != nil }) ||
		all(func(s selection) bool { return s.spans[byTime] != nil }) || all(func(s selection) bool { return len(s.keys) > 0 })
	if len(alternatives) > maxAlternatives || shareLimit && all(func(s selection) bool { return s.lookups == nil }) {
		return nil
	}
	either := relation.Lookup{Kind: relation.LookupAny}
	for _, s := range alternatives {
		l := s.asLookup()
		if l.Parts == nil {
			return nil
		}
		either.Parts = append(either.Parts, l)
	}
	return []relation.Lookup{either}
}

// asLookup returns a LookupAll with the limits of s.
func (s selection) asLookup() (l relation.Lookup) {
	if spans := s.spans[byEntry]; spans != nil {
		ids := relation.Lookup{Kind: relation.LookupAny}
		if len(spans) > maxAlternatives {
			spans = relation.Spans{spans.Hull()}
		}
		for _, span := range spans {
			ids.Parts = append(ids.Parts, relation.Lookup{Kind: relation.LookupEntries, Span: span})
		}
		l.Parts = append(l.Parts, ids)
	}
	if times := s.spans[byTime]; times != nil {
		l.Parts = append(l.Parts, relation.Lookup{Kind: relation.LookupTimes, Span: times.Hull()})
	}
	for _, key := range s.keys {
		l.Parts = append(l.Parts, relation.Lookup{Kind: relation.LookupKey, Values: key.Values})
	}
	l.Parts = append(l.Parts, s.lookups...)
	return l
}

// mayBeIndexed guesses, before the arguments are known, whether an index of a relation is on e.
func mayBeIndexed(rel relation.Relation, e expr, equality bool) bool {
	return slices.ContainsFunc(rel.Desc().Indexes, func(x relation.Index) bool {
		if !equality && !x.Ranks {
			return false
		}
		if c := bareColumn(e); c != nil || x.Column >= 0 {
			return c != nil && c.index == x.Column
		}
		low, high, reads := columnRange(e)
		return reads && x.Invalid == nil && x.Used[low] && x.Used[high] && datum.HashCompatible(x.Type, e.typ())
	})
}

// mayFind reports whether the scan may have a way to find the rows that satisfy a comparison without reading all rows.
func (n *scanNode) mayFind(c comparison) bool {
	if shown := clockOf(c.operand).column; shown != nil && mayBeIndexed(n.rel, shown, false) {
		return true
	}
	return n.finds(byEntry, byTime)(c) || n.isKeyValue(c) || c.op != "~" && mayBeIndexed(n.rel, c.operand, c.op == "=")
}
