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

// Queries rely on NOT NULL, so it has no invalid state. A statement adds CHECK (c IS NOT NULL) instead, and the entry that
// ends the validation swaps that check for NOT NULL. If the statement is interrupted, the next one takes its check over.

func notNullName(column int) string { return fmt.Sprintf("walle_not_null_%d", column+1) }

// maybeNotNullOf returns the index of the column whose NOT NULL a check stands for.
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
	n := e.schema.CheckIndex(notNullName(i))
	if n < 0 {
		n = len(e.schema.Checks)
		e.schema.Checks = append(e.schema.Checks, state.Check{Name: notNullName(i), Condition: state.NotNullCondition(i), NotValid: true, Fenced: true})
	} else if _, ok := maybeNotNullOf(e.schema.Checks[n]); !ok {
		return errConstraintExists(e.stream, notNullName(i))
	}
	e.wanted.checks = withIndex(e.wanted.checks, n)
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
	if n := e.schema.CheckIndex(notNullName(i)); n >= 0 {
		_, e.schema.Checks[n].Dropped = maybeNotNullOf(e.schema.Checks[n])
	}
	redefineNotNull(c, false)
	return nil
}

func redefineNotNull(c *state.Column, notNull bool) {
	d := c.Current()
	d.NotNull = notNull
	c.Redefine(d)
}

// maybeMakeNotNull swaps a validated check for the NOT NULL that it stands for, if any.
func maybeMakeNotNull(schema *state.Schema, check int) {
	if column, ok := maybeNotNullOf(schema.Checks[check]); ok && schema.Table && !schema.Checks[check].Dropped {
		schema.Checks[check].Dropped = true
		redefineNotNull(&schema.Columns[column], true)
	}
}

// hasBecomeNotNull reports whether a dropped check was swapped for NOT NULL.
func hasBecomeNotNull(schema *state.Schema, c state.Check) bool {
	column, ok := maybeNotNullOf(c)
	return ok && !c.NotValid && schema.Columns[column].NotNull
}

func errHasNulls(d state.Desc, column int, entry replication.EntryID) error {
	name := d.Schema.Columns[column].Name
	told := pgerror.Newf(pgerrcode.NotNullViolation, "column \"%s\" of relation \"%s\" contains null values", name, d.Name).
		WithDetail("The row has entry_id %d.", entry).
		WithHint("To refuse nulls only in new rows, use ADD CHECK (%s IS NOT NULL) NOT VALID.", quote.Name(name))
	told.Schema, told.Table, told.Column = "public", d.Name, name
	return told
}
