package definition

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
)

// constraintsOf returns the unique keys, other than the main key, that CREATE TABLE can declare. Like pg_dump, it
// omits those that are not valid.
func constraintsOf(schema *state.Schema) []state.FurtherKey {
	return slices.DeleteFunc(schema.ValidKeys(), func(k state.FurtherKey) bool { return k.Constraint == state.NotUnique })
}

func keyColumnsText(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote.Name(name)
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}

func constraintText(k state.FurtherKey) string {
	return "CONSTRAINT " + quote.Name(k.Name) + " " + string(k.Constraint) + " " + keyColumnsText(k.ColumnNames())
}

// needsNull reports whether a column must be printed with an explicit NULL. Without that NULL, the column would become
// NOT NULL if its unique constraint is the table's only one.
func needsNull(schema *state.Schema, column int) bool {
	isOnIt := func(k state.FurtherKey) bool { return slices.Equal(k.Columns, []int{column + 1}) }
	return !schema.Columns[column].NotNull && slices.ContainsFunc(constraintsOf(schema), isOnIt)
}

// hasUnique reports whether the stream has a valid unique key on some stated columns.
func (c *comparison) hasUnique(names ...string) bool {
	var positions []int
	for _, name := range names {
		positions = append(positions, c.snapshot.ColumnKnownAs(c.desc, name)+1)
	}
	slices.Sort(positions)
	present := c.desc.Schema
	isOnThem := func(k state.FurtherKey) bool { return slices.Equal(slices.Sorted(slices.Values(k.Columns)), positions) }
	return (present.IsUnique() && slices.Equal(positions, []int{present.Key})) || slices.ContainsFunc(present.ValidKeys(), isOnThem)
}

func (c *comparison) compareFurtherKeys() {
	for _, k := range c.stated.Request.Schema.FurtherKeys() {
		c.compareUnique(k.Name, k.Constraint, k.ColumnNames())
	}
}

// compareUnique looks for a stated unique key among the present ones, by its columns. A missing key is an error even if
// it was dropped, since a program that overlooked a warning would run without the constraint. The key's name may be "".
func (c *comparison) compareUnique(name string, constraint state.Uniqueness, columns []string) {
	if c.hasUnique(columns...) {
		return
	}
	fact := "it lacks a unique key on " + keyColumnsText(columns)
	current := slices.Clone(columns) // ALTER knows only the present names
	for n, column := range columns {
		switch present := c.presentColumn(column); {
		case present != nil:
			current[n] = present.Name
		case c.isFormerColumn(column):
			c.note(Kept, fact, "One of the key's columns was dropped. "+reasonFormerVersion)
			return
		}
	}
	c.found = append(c.found, Difference{Verdict: Impossible, Fact: fact, Reason: "Its rows may have duplicates.",
		Alter: c.alter(c.addKey(name, constraint, current))})
}

// addKey returns the action of ALTER that gives the table a key.
func (c *comparison) addKey(name string, constraint state.Uniqueness, columns []string) string {
	present := c.desc.Schema
	other, isTaken := present.KeyNamed(name)
	switch {
	case isTaken && other.NotValid && other.Constraint != state.NotUnique:
		return "VALIDATE CONSTRAINT " + quote.Name(name)
	// Another key has taken the place of the stated one.
	case isTaken, constraint == state.PrimaryKey && present.PrimaryColumns() != nil:
		return "ADD UNIQUE " + keyColumnsText(columns)
	}
	return "ADD " + either(name == "", "", "CONSTRAINT "+quote.Name(name)+" ") + string(constraint) + " " + keyColumnsText(columns)
}
