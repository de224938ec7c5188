package query

import "slices"

// arrangePending implements relation.ScanSpec.Arrange for a scan that replaces an ORDER BY. The log's order says nothing
// about rows whose entry_id is still null: NULLS FIRST or LAST places them, and the later keys break their ties.
func arrangePending(rows [][]Value, order []sortKey, f frame) (before int) {
	type keyed struct{ keys, row []Value }
	list := make([]keyed, len(rows))
	for i, row := range rows {
		f.row, list[i] = row, keyed{make([]Value, len(order)), row}
		for k, key := range order {
			if v, err := key.e.eval(&f); err == nil { // the filter has not seen the row yet
				list[i].keys[k] = v
			}
		}
	}
	slices.SortStableFunc(list, func(a, b keyed) int { return compareKeys(order, a.keys, b.keys) })
	for i, r := range list {
		rows[i] = r.row
		leads := order[0].desc // a version that the row states is above the committed ones
		if r.keys[0].IsNull() {
			leads = order[0].nullsFirst
		}
		if leads {
			before++
		}
	}
	return before
}
