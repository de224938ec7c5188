package query

import (
	"math"
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// A join need not read all of a side that is found by its keys. If the other side is short, it is
// read first, and the scan looks up its keys: entry_ids or keys in a stream, relations in the catalogs.

// worthSeeking is how many entries a stream has to have for each that is looked up.
const worthSeeking = 16

// seek narrows a side by the keys of the other one, if that saves reading it all.
func (it *joinRows) seek(p joinPair) error {
	for _, sides := range [][2]*joinSide{{p.left, p.right}, {p.right, p.left}} {
		short, long := sides[0], sides[1]
		if long.all || short.follows {
			continue
		}
		for i, key := range long.keys {
			c := bareColumn(key)
			if c == nil {
				continue
			}
			scan, at := scanOf(long.rest, c.index)
			if scan == nil || !scan.seeks(at) {
				continue
			}
			ended, err := short.read(it.f.run, min(joinAhead, it.f.run.WorkMem))
			if err != nil {
				return err
			}
			if !ended {
				break
			}
			values, err := it.values(short, short.keys[i])
			if err == nil {
				scan.seek(relation.IndexKey{Column: at, Values: values})
			}
			return err
		}
	}
	return nil
}

// values evaluates a key for all rows of a side.
func (it *joinRows) values(s *joinSide, key expr) ([]Value, error) {
	values := make([]Value, len(s.rows))
	for i, row := range s.rows {
		it.f.row = row
		v, err := key.eval(&it.f)
		if err != nil {
			return nil, err
		}
		values[i] = v
	}
	return values, nil
}

// scanOf returns the scan whose column is handed through as a column of rows, and which one it is
// there; nil if there is none. A row may be left out by this column if nothing but an equality is asked
// of it: then the null that an outer join has in its place is left out, too.
func scanOf(rows Rows, n int) (scan *scanRows, at int) {
	switch r := rows.(type) {
	case *scanRows:
		return r, n
	case *filterRows:
		return scanOf(r.Rows, n)
	case *dropColumnsRows:
		return scanOf(r.Rows, n)
	case *instrumentedRows:
		return scanOf(r.Rows, n)
	case *projectRows:
		if c, ok := r.exprs[n].(*column); ok {
			return scanOf(r.in, c.index)
		}
	case *joinRows:
		if r.passing != nil || len(r.todo) == 0 {
			return nil, 0
		}
		p := r.todo[0]
		if n < p.right.at {
			return scanOf(p.left.rest, n)
		}
		return scanOf(p.right.rest, n-p.right.at)
	}
	return nil, 0
}

// seeks tells whether the scan has not begun, and need not read all rows if it is told values of a column.
func (it *scanRows) seeks(column int) bool {
	if it.in != nil || len(it.spans) != 1 || it.spec.Follow {
		return false
	}
	if column == it.rel.Desc().EntryID {
		_, counts := implements[relation.RangeStats](it.rel)
		return counts && it.spans[0].From != it.spans[0].To
	}
	indexed, ok := implements[relation.Indexed](it.rel)
	return ok && (len(it.spec.Keys) == 0 || it.spec.Keys[0].Inferred) && indexed.HasIndex(column)
}

// seek has the scan leave out rows without one of the values.
func (it *scanRows) seek(key relation.IndexKey) {
	if key.Column != it.rel.Desc().EntryID {
		if len(it.spec.Keys) == 0 || len(key.Values) <= len(it.spec.Keys[0].Values) {
			it.spec.Keys = []relation.IndexKey{key}
		}
		return
	}
	stats, _ := implements[relation.RangeStats](it.rel)
	span := it.spans[0]
	kept, err := stats.CountRange(it.f.run.Ctx, span)
	switch {
	case err != nil:
		it.err = err
		return
	case span.From > 0 && span.From < kept.Min: // the scan reports the trimmed entries
		return
	case kept.Count < worthSeeking*int64(len(key.Values)):
		return
	}
	it.spans = spansOf(pointsOf(key.Values), span.Intersect(relation.Span{From: kept.Min, To: math.MaxInt64}))
	it.many = len(it.spans) >= manySpans
	if it.spec.Descending {
		slices.Reverse(it.spans)
	}
}
