package rowrule

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
)

// entryColumns is how many columns precede those of a schema: entry_id, term and appended_at.
const entryColumns = 3

// Describe returns the relation of a stream with its columns, counter, checks and further keys. schema may be nil.
func Describe(name string, oid datum.OID, schema *state.Schema) *relation.Desc {
	d := relation.StreamDesc(name, oid, rowcodec.Columns(schema)...)
	if schema == nil {
		return d
	}
	d.Comment = schema.Comment
	for i := range schema.Columns {
		if comment := schema.Columns[i].Comment; comment != "" && !schema.Columns[i].Dropped {
			d.Columns[entryColumns+schema.Visible(i)].Comment = comment
		}
	}
	if schema.Table {
		d.Hidden = entryColumns + schema.Version
	}
	if version, ok := schema.VersionIndex(); ok {
		d.Columns[entryColumns+version].Internal = schema.VersionName() == state.InternalVersionColumn
	}
	if i, ok := schema.CounterIndex(); ok {
		d.Counter = &relation.Counter{Column: entryColumns + schema.Visible(i), Identity: identities[schema.Counter.Identity], Start: schema.Counter.Start,
			Name: schema.Counter.Name}
	}
	for _, c := range schema.Checks {
		if !c.Dropped {
			d.Checks = append(d.Checks, relation.Check{Name: c.Name, Condition: Condition(c, schema), Columns: columnsOf(c, schema), NotValid: c.NotValid})
		}
	}
	// Sort the checks into the order in which PostgreSQL evaluates them.
	slices.SortFunc(d.Checks, func(a, b relation.Check) int { return cmp.Compare(a.Name, b.Name) })
	for _, k := range schema.FurtherKeys() {
		key := relation.FurtherKey{Name: k.Name, Constraint: k.Constraint != state.NotUnique, Primary: k.Constraint == state.PrimaryKey,
			NotValid: k.NotValid, Building: k.Building, Orders: k.Orders, Comment: k.Comment}
		for _, position := range k.Columns {
			key.Columns = append(key.Columns, entryColumns+schema.Visible(position-1))
		}
		d.Further = append(d.Further, key)
	}
	return d
}

var identities = map[state.Identity]byte{state.Always: 'a', state.ByDefault: 'd'}

// Condition returns a check as SQL, with the present names of its columns.
func Condition(c state.Check, schema *state.Schema) string {
	return c.Condition.Text(schema, datum.QuoteIdent)
}

// columnsOf returns the columns that a check reads, as indexes into the relation's columns.
func columnsOf(c state.Check, schema *state.Schema) (columns []int) {
	for _, f := range c.Condition {
		if i := entryColumns + schema.Visible(f.Column-entryColumns-1); f.Column != 0 && !slices.Contains(columns, i) {
			columns = append(columns, i)
		}
	}
	return columns
}
