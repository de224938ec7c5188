package commit

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
)

// Rules lists some rules of a table, by their indexes in Schema.Keys, Schema.Checks and Schema.Columns.
//
// NotNull also lists each new column with a volatile default, such as random(). An existing row would have no value in
// that column. So the table has to be empty, as for a new NOT NULL column without a default.
type Rules struct{ Keys, Checks, NotNull []int }

// IsEmpty reports whether there is no rule.
func (r Rules) IsEmpty() bool { return len(r.Keys)+len(r.Checks)+len(r.NotNull) == 0 }

// Unproven compares two schemas of a table. It returns the rules that the new schema (after) treats as valid, but that
// a row which satisfies the old schema (before) may violate.
func Unproven(before, after *state.Schema) (r Rules) {
	for _, k := range after.ValidKeys() {
		if !hasKeyOn(k.Columns, before.ValidKeys()) {
			r.Keys = append(r.Keys, k.Number-1)
		}
	}
	for i, c := range after.Checks {
		wasValid := i < len(before.Checks) && !before.Checks[i].NotValid
		if !c.Dropped && !c.NotValid && !wasValid {
			r.Checks = append(r.Checks, i)
		}
	}
	for i, c := range after.Columns {
		// A new column needs a test if the existing rows have no value for it, but should have one. An existing column
		// needs a test only if it becomes NOT NULL.
		isUnproven := c.Missing() == nil && (c.NotNull || c.First().IsComputed())
		if i < len(before.Columns) {
			isUnproven = c.NotNull && !before.Columns[i].NotNull
		}
		if isUnproven {
			r.NotNull = append(r.NotNull, i)
		}
	}
	return r
}

func hasKeyOn(columns []int, among []state.FurtherKey) bool {
	return slices.ContainsFunc(among, func(k state.FurtherKey) bool { return slices.Equal(k.Columns, columns) })
}
