package query

import "github.com/walle-log/walle/query/datum"

// firstOfEachKey feeds the sorter of DISTINCT ON. For each key, it keeps only the row that sorts first, so time and
// memory depend on the number of keys. When the sorter spills a sorted run, the keys are forgotten, and the
// distinctNode above removes the duplicates between runs.
type firstOfEachKey struct {
	*rowSorter
	on      []*column
	places  map[string]int // the position of each key's row in rowSorter.rows
	numbers map[int64]int  // the same for a single integer key, which saves encoding it
	key     []byte

	duplicates int // counts the rows with a known key; rowSorter.added counts the others
}

// placeSize is about how much memory the position of a key takes, in addition to the key itself.
const placeSize = 48

func newFirstOfEachKey(s *rowSorter, on []expr) *firstOfEachKey {
	return &firstOfEachKey{rowSorter: s, on: mapped(on, func(e expr) *column { return e.(*column) })}
}

func (d *firstOfEachKey) offer(row []Value) error {
	if len(d.rows) == 0 {
		d.places, d.numbers = nil, nil
		// A new sorted run begins. Look for duplicates in it only if the rows so far had enough of them. Otherwise
		// detecting duplicates costs more than sorting them.
		if d.duplicates >= d.added/4 {
			d.places, d.numbers = map[string]int{}, map[int64]int{}
		}
	}
	if d.places == nil {
		return d.add(row)
	}
	place := d.placeOf(row)
	if place == len(d.rows) {
		kept := make([]Value, len(row)) // do not use the arena, which would keep replaced values alive
		d.rows = append(d.rows, sorted{row: kept, seq: d.added})
		d.added++
		empty := datum.RowSize(kept) + placeSize + int64(len(d.key))
		return d.grow(empty + datum.OverwriteRow(kept, row))
	}
	d.duplicates++
	if kept := d.rows[place].row; d.compareRows(row, kept) < 0 {
		return d.grow(datum.OverwriteRow(kept, row))
	}
	return nil
}

// placeOf returns the place of the row's key. A new key gets the place after the last row.
func (d *firstOfEachKey) placeOf(row []Value) (place int) {
	var known bool
	if v := row[d.on[0].index]; len(d.on) == 1 && v.Kind() == datum.KindInt {
		if place, known = d.numbers[v.Int()]; !known {
			place, d.numbers[v.Int()] = len(d.rows), len(d.rows)
		}
		return place
	}
	d.key = d.key[:0]
	for _, c := range d.on {
		d.key = datum.AppendKey(d.key, c.t, row[c.index])
	}
	if place, known = d.places[string(d.key)]; !known {
		place, d.places[string(d.key)] = len(d.rows), len(d.rows)
	}
	return place
}
