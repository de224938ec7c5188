package admin

import (
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Releases 0.10 and 0.11 added a temporary check in place of NOT NULL while they validated the rows, and left it
// behind if their node crashed. notNullName returns the name of such a check. SET NOT NULL, DROP NOT NULL and
// VALIDATE CONSTRAINT remove it.

func notNullName(column int) string { return fmt.Sprintf("walle_not_null_%d", column+1) }

// maybeNotNullOf returns the index of a column, if c is the temporary check that stands for the column's NOT NULL.
func maybeNotNullOf(c state.Check) (column int, ok bool) {
	column, ok = c.NotNullColumn()
	return column, ok && c.Name == notNullName(column)
}

func (e *columnsEdit) setNotNull(i int) error {
	c := &e.schema.Columns[i]
	switch {
	case c.NotNull:
		return nil
	case !e.schema.Table:
		return pgerror.Unsupported("SET NOT NULL").
			WithDetail("Entries of the stream may have a null in column \"%s\".", c.Name).
			WithHint(hintOtherColumn+" Or use ADD CHECK (%s IS NOT NULL).", quote.Name(c.Name))
	}
	e.redefineNotNull(i, true)
	return nil
}

func (e *columnsEdit) dropNotNull(i int) error {
	c := &e.schema.Columns[i]
	switch {
	case i+1 == e.schema.Key:
		return pgerror.Newf(pgerrcode.InvalidTableDefinition, "column \"%s\" is the key of stream \"%s\"", c.Name, e.stream).
			WithDetail("Every entry needs a key.")
	case slices.Contains(e.schema.PrimaryColumns(), i+1):
		return pgerror.Newf(pgerrcode.InvalidTableDefinition, "column \"%s\" is in a primary key", c.Name)
	}
	e.redefineNotNull(i, false)
	return nil
}

func (e *columnsEdit) redefineNotNull(i int, notNull bool) {
	if n := e.schema.CheckIndex(notNullName(i)); n >= 0 {
		_, e.schema.Checks[n].Dropped = maybeNotNullOf(e.schema.Checks[n])
	}
	d := e.schema.Columns[i].Current()
	d.NotNull = notNull
	e.schema.Columns[i].Redefine(d)
}

func errHasNulls(d state.Desc, column int, entry replication.EntryID) error {
	if c := &d.Schema.Columns[column]; !c.NotNull { // a row has arrived since the statement found the table empty
		return errNoValues(c)
	}
	name := d.Schema.Columns[column].Name
	told := pgerror.Newf(pgerrcode.NotNullViolation, "column \"%s\" of relation \"%s\" contains null values", name, d.Name).
		WithDetail("The row has entry_id %d.", entry).
		WithHint("To refuse nulls only in new rows, use ADD CHECK (%s IS NOT NULL) NOT VALID.", quote.Name(name))
	told.Schema, told.Table, told.Column = "public", d.Name, name
	return told
}
