package definition

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

// constraintsOf returns the further keys that CREATE TABLE can declare. Like pg_dump, it leaves out those that are not valid.
func constraintsOf(schema *state.Schema) []state.FurtherKey {
	return slices.DeleteFunc(schema.ValidKeys(), func(k state.FurtherKey) bool { return k.Constraint == state.NotUnique })
}

func keyColumnsText(k state.FurtherKey) string {
	names := k.ColumnNames()
	for i := range names {
		names[i] = quote.Name(names[i])
	}
	return "(" + strings.Join(names, ", ") + ")"
}

func constraintText(k state.FurtherKey) string {
	return "CONSTRAINT " + quote.Name(k.Name) + " " + string(k.Constraint) + " " + keyColumnsText(k)
}

// needsNull reports whether a column has to be printed with NULL. Otherwise a table's only constraint would make it NOT NULL.
func needsNull(schema *state.Schema, column int) bool {
	isOnIt := func(k state.FurtherKey) bool { return slices.Equal(k.Columns, []int{column + 1}) }
	return !schema.Columns[column].NotNull && slices.ContainsFunc(constraintsOf(schema), isOnIt)
}

// findUnique reports whether the table has a valid unique key on some stated columns, and whether it has dropped one.
func (c *comparison) findUnique(names ...string) (has, dropped bool) {
	var positions []int
	for _, name := range names {
		positions = append(positions, c.snapshot.ColumnKnownAs(c.desc, name)+1)
	}
	slices.Sort(positions)
	present := c.desc.Schema
	has = present.IsUnique() && slices.Equal(positions, []int{present.Key})
	for _, k := range present.Keys {
		if !k.NotValid && slices.Equal(slices.Sorted(slices.Values(k.Columns)), positions) {
			has, dropped = has || !k.Dropped, dropped || k.Dropped
		}
	}
	return has, dropped
}

// compareFurtherKeys matches the stated keys with the present ones by their columns. A missing one is an error, since a
// program that overlooked a warning would run unguarded.
func (c *comparison) compareFurtherKeys() {
	for _, k := range c.stated.Request.Schema.FurtherKeys() {
		switch has, dropped := c.findUnique(k.ColumnNames()...); {
		case has:
		case dropped:
			c.note(Kept, "its unique key on "+keyColumnsText(k)+" was dropped", reasonFormerVersion)
		default:
			action := "ADD " + constraintText(k)
			if begun, ok := c.desc.Schema.KeyNamed(k.Name); ok && begun.NotValid && begun.Constraint != state.NotUnique {
				action = "VALIDATE CONSTRAINT " + quote.Name(k.Name)
			}
			c.found = append(c.found, Difference{Verdict: Impossible, Fact: "it lacks a unique key on " + keyColumnsText(k),
				Reason: "Its rows may have duplicates.", Alter: c.alter(action)})
		}
	}
}
