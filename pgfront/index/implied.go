package index

import (
	"slices"

	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/relation"
)

// A program that pages through rows with ties asks for (at, id) > ($1, $2), or for at > $1 OR (at = $1 AND id > $2). The planner
// turns both into a look-up with alternatives (LookupAny). But a sort with a LIMIT can narrow only a range that the whole
// look-up requires. So this file finds the range that the alternatives imply: at >= $1.

var anyValue = segment.Range{High: segment.MaxRank, Null: true}

// impliedRanges returns a filter for each sorted index of which a look-up needs only one range.
func impliedRanges(l relation.Lookup) (filters []keys.Filter) {
	for _, x := range appendRangeIndexes(nil, l) {
		if r := impliedRange(l, x); r != anyValue {
			filters = append(filters, keys.Filter{Kind: keys.Within, Index: segment.Fingerprint(x.Fingerprint), Range: r})
		}
	}
	return filters
}

// appendRangeIndexes appends each sorted index of which some part of a look-up asks for a range, once.
func appendRangeIndexes(list []*relation.Index, l relation.Lookup) []*relation.Index {
	if l.Kind == relation.LookupRange && l.Index.Sorted && !slices.Contains(list, l.Index) {
		list = append(list, l.Index)
	}
	for _, part := range l.Parts {
		list = appendRangeIndexes(list, part)
	}
	return list
}

// impliedRange returns a range that includes the value in x of each entry that a look-up needs.
func impliedRange(l relation.Lookup, x *relation.Index) segment.Range {
	var parts []segment.Range
	for _, part := range l.Parts {
		parts = append(parts, impliedRange(part, x))
	}
	r := anyValue
	switch {
	case l.Kind == relation.LookupAny:
		r = joined(parts)
	case l.Kind == relation.LookupAll:
		for _, part := range parts {
			r = r.Intersect(part)
		}
	case l.Index != x:
	case l.Kind == relation.LookupRange, l.Kind == relation.LookupNull:
		r = rangeOf(l)
	case l.Kind == relation.LookupEqual && len(l.Values) == 1:
		rank := rankOf(x.Type, l.Values[0])
		r = segment.Range{Low: rank, High: rank}
	}
	return r
}

// joined returns the smallest range that includes all the given ranges. It returns anyValue if they leave a gap, because a
// search would list the entries in the gap in vain. Two ranks count as adjacent if their first words differ by at most 1, as
// those of consecutive integers do.
func joined(ranges []segment.Range) segment.Range {
	isEmpty := func(r segment.Range) bool { return r.Low.Compare(r.High) > 0 }
	slices.SortFunc(ranges, func(a, b segment.Range) int { return a.Low.Compare(b.Low) })
	all := segment.Range{Low: segment.MaxRank}
	for _, r := range ranges {
		all.Null = all.Null || r.Null
		switch {
		case isEmpty(r):
		case isEmpty(all):
			all.Low, all.High = r.Low, r.High
		case r.Low[0] > all.High[0] && r.Low[0]-all.High[0] > 1:
			return anyValue
		case r.High.Compare(all.High) > 0:
			all.High = r.High
		}
	}
	return all
}
