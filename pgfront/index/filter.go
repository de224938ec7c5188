package index

import (
	"slices"

	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// MaxValues limits the number of values in one look-up. With more values, a scan is rarely slower than the look-up.
const MaxValues = 10_000

// Translator converts the look-ups of a query on one stream into index filters.
type Translator struct {
	KeyColumn  int                          // as in keys.Request
	StoredKeys func([]datum.Value) [][]byte // encodes values as the key column stores them
	// During returns a range of ids that includes all entries in a range of times.
	During func(relation.Span) relation.Span
}

// Filter returns a filter whose candidates include the entries of a look-up.
func (t Translator) Filter(l relation.Lookup) (f keys.Filter) {
	if len(l.Values) > MaxValues {
		return f
	}
	switch l.Kind {
	case relation.LookupAll, relation.LookupAny:
		f.Kind = keys.Any
		for _, part := range l.Parts {
			f.Parts = append(f.Parts, t.Filter(part))
		}
		if l.Kind == relation.LookupAll {
			f = keys.AllOf(f.Parts...)
		}
		slices.SortStableFunc(f.Parts, func(a, b keys.Filter) int { return searchOrder[a.Kind] - searchOrder[b.Kind] })
		if len(f.Parts) == 1 {
			return f.Parts[0]
		}
		if l.Kind == relation.LookupAny {
			if implied := impliedRanges(l); implied != nil {
				return keys.AllOf(append(implied, f)...)
			}
		}
	case relation.LookupEntries:
		return entries(l.Span)
	case relation.LookupTimes:
		return entries(t.During(l.Span))
	case relation.LookupKey:
		f = keys.Filter{Kind: keys.Equal, Index: segment.Key, Column: t.KeyColumn}
		for _, key := range t.StoredKeys(l.Values) {
			f.Hashes = append(f.Hashes, segment.HashOf(key))
		}
	case relation.LookupEqual:
		f = keys.Filter{Kind: keys.Equal, Index: segment.Fingerprint(l.Index.Fingerprint)}
		var h hasher
		for _, v := range l.Values {
			f.Hashes = append(f.Hashes, h.hash(l.Index.Type, v))
		}
	case relation.LookupRange, relation.LookupNull:
		f = keys.Filter{Kind: keys.Within, Index: segment.Fingerprint(l.Index.Fingerprint), Range: rangeOf(l)}
	case relation.LookupReach:
		f = keys.Filter{Kind: keys.Within, Index: segment.Fingerprint(l.Index.Fingerprint), Range: l.Reach.(*Reach).Ranks}
	}
	slices.Sort(f.Hashes)
	f.Hashes = slices.Compact(f.Hashes)
	return f
}

// searchOrder ranks the kinds of filter, the most selective first. Later filters then search only among the entries
// that earlier ones leave.
var searchOrder = [...]int{keys.Entries: 0, keys.Equal: 1, keys.Within: 2, keys.All: 3, keys.Any: 3}

func entries(ids relation.Span) keys.Filter {
	return keys.Filter{Kind: keys.Entries, From: replication.EntryID(max(ids.From, 1)), To: replication.EntryID(max(ids.To, 0))}
}

func rangeOf(l relation.Lookup) segment.Range {
	if l.Kind == relation.LookupNull {
		return segment.Range{Low: segment.MaxRank, Null: true}
	}
	r, t := segment.Range{High: segment.MaxRank}, l.Index.Type
	if !l.Low.IsNull() {
		r.Low = rankOf(t, l.Low)
		if l.Exclusive && isUnshared(t, r.Low) {
			r = segment.Above(r.Low)
		}
	}
	if !l.High.IsNull() {
		r.High = rankOf(t, l.High)
		if l.Exclusive && isUnshared(t, r.High) {
			r = r.Intersect(segment.Below(r.High))
		}
	}
	r.Null = l.OrNull
	return r
}

// Reach implements relation.Reach with a range of ranks.
type Reach struct {
	Type  datum.OID // of the index
	Ranks segment.Range
}

// Has implements relation.Reach.
func (r *Reach) Has(v datum.Value) bool {
	if v.IsNull() {
		return r.Ranks.Null
	}
	return r.Ranks.Has(&segment.Value{Rank: rankOf(r.Type, v), HasRank: true})
}
