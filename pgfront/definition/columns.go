package definition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/rowcodec"
)

// compareColumns matches the stated columns with the present ones by their names.
func (c *comparison) compareColumns() {
	stated, present := c.stated.Request.Schema, c.desc.Schema
	if stated == nil {
		return
	}
	if present == nil {
		c.note(Impossible, "it was created without columns", "Its entries stay plain bytes.")
		return
	}
	c.compareKey()
	c.compareFurtherKeys()
	c.compareCounter()
	var positions []int
	for n, def := range c.stated.Columns {
		wants := stated.Columns[stated.Index(def.Name)]
		if i := present.Index(def.Name); i >= 0 {
			c.compareColumn(def, wants, i)
			positions = append(positions, i)
		} else {
			c.compareMissing(def, wants, c.stated.Columns[n+1:])
		}
	}
	if !slices.IsSorted(positions) {
		c.note(Kept, "its columns are in another order", "Columns are added at the end, and never move. "+
			"State them in the order of SELECT *, or a program that goes by position mixes up their values.")
	}
	c.compareChecks()
}

// note adds a difference that no ALTER removes.
func (c *comparison) note(v Verdict, fact, reason string) {
	c.found = append(c.found, Difference{Verdict: v, Fact: fact, Reason: reason})
}

// columnChange returns the difference that an action of ALTER removes.
func (c *comparison) columnChange(def sql.ColumnDef, verb sql.ColumnVerb, predicate, action string) Difference {
	if verb != sql.AddColumn {
		action = "ALTER COLUMN " + quote.Name(def.Name) + " " + action
	}
	return Difference{Fact: columnFact(def.Name, predicate), Alter: c.alter(action),
		column: &sql.ColumnAction{Verb: verb, ColumnDef: def}}
}

func columnFact(name, predicate string) string {
	return "column " + quote.Delimited(name) + " " + predicate
}

func (c *comparison) compareKey() {
	const reason = "The key of a stream cannot be changed."
	stated, present := c.stated.Request.Schema, c.desc.Schema
	if stated.Key == 0 {
		return
	}
	name := stated.Columns[stated.Key-1].Name
	key, keyed := present.KeyIndex()
	switch isKey := keyed && key == c.snapshot.ColumnKnownAs(c.desc, name); {
	case stated.IsUnique() && present.IsTable() && !isKey: // ALTER TABLE can add it
		c.compareUnique(stated.KeyName, stated.Unique, []string{name})
	case stated.IsUnique() && c.hasUnique(name):
	case !isKey:
		c.note(Impossible, columnFact(name, "is not its key"), reason)
	case stated.IsUnique() && !present.IsUnique():
		c.note(Impossible, columnFact(name, "is not unique"), reason)
	case !stated.IsUnique() && present.IsUnique():
		c.note(Kept, columnFact(name, "is unique"), reason)
	}
}

const reasonFormerVersion = "A former version of the program must not bring it back."

// isFormerColumn reports whether a column with the given name was dropped or renamed, and no other column has that name
// now.
func (c *comparison) isFormerColumn(name string) bool {
	isNamed := func(has state.Column) bool { return has.Name == name }
	return c.desc.Schema.Index(name) < 0 &&
		(slices.ContainsFunc(c.desc.Schema.Columns, isNamed) || c.snapshot.ColumnKnownAs(c.desc, name) >= 0)
}

// presentColumn returns the column that has the given name, or that had the name before a rename. It returns nil if
// there is no such column.
func (c *comparison) presentColumn(name string) *state.Column {
	if i := c.snapshot.ColumnKnownAs(c.desc, name); i >= 0 && !c.desc.Schema.Columns[i].Dropped {
		return &c.desc.Schema.Columns[i]
	}
	return nil
}

// compareMissing handles a stated column that the stream lacks. The parameter later lists the columns that follow the
// missing column in the statement.
func (c *comparison) compareMissing(def sql.ColumnDef, wants state.Column, later []sql.ColumnDef) {
	existing := slices.IndexFunc(later, func(def sql.ColumnDef) bool { return c.presentColumn(def.Name) != nil })
	diff := c.columnChange(def, sql.AddColumn, "is missing", "ADD COLUMN "+columnText(wants))
	isComputed := wants.Current().IsComputed() // ADD COLUMN evaluates it for the existing entries, unless it is volatile
	isVolatile := isComputed && c.stated.IsVolatile(wants, def.Default)
	needsValues := wants.NotNull && wants.Default == nil && (isVolatile || !isComputed)
	switch {
	case c.isFormerColumn(def.Name):
		diff.Verdict, diff.Fact = Kept, columnFact(def.Name, "was dropped or renamed")
		diff.Reason = reasonFormerVersion
		if (c.desc.Shared && !c.desc.Schema.ReusesNames()) || needsValues { // ALTER would refuse it
			diff.Alter = ""
		}
	// This case must come before the next one, whose advice would add the column although the statement lists it in the
	// middle.
	case existing >= 0:
		diff.Verdict, diff.Fact = Impossible, columnFact(def.Name, "is new, and comes before "+quote.Delimited(later[existing].Name))
		diff.Reason = "Columns are added at the end. An INSERT or a COPY without a list of columns would mix up their values."
		// The ALTER alone would only hide the difference, so it must not get into a script.
		diff.Instead, diff.Alter = "State the new column last, where "+diff.Alter+" would put it.", ""
	case isVolatile:
		diff.Verdict, diff.Alter = Impossible, ""
		diff.Reason = "The existing entries would lack its default. Add the column with a constant default or none first."
	case needsValues:
		diff.Verdict, diff.Alter = Impossible, ""
		diff.Reason = "A new column that is NOT NULL needs a DEFAULT, for the existing entries."
	}
	c.found = append(c.found, diff)
}

func (c *comparison) compareColumn(def sql.ColumnDef, wants state.Column, index int) {
	has := c.desc.Schema.Columns[index]
	if has.Type != wants.Type || has.Typmod != wants.Typmod {
		diff := c.compareType(def, wants, &has)
		c.found = append(c.found, diff)
		if diff.Verdict == Impossible {
			return
		}
	}
	switch {
	case wants.NotNull && !has.NotNull:
		c.found = append(c.found, c.missingNotNull(has))
	case !wants.NotNull && has.NotNull && index+1 != c.desc.Schema.Key && !slices.Contains(c.desc.Schema.PrimaryColumns(), index+1):
		diff := c.columnChange(def, sql.DropNotNull, "is NOT NULL", "DROP NOT NULL")
		if !def.Nullable {
			diff.Verdict, diff.Reason = Kept, "A later version of the program may rely on it. To allow nulls, state the column with NULL."
		}
		c.found = append(c.found, diff)
	}
	if def.Default != nil {
		c.compareDefault(def, has)
	}
}

// missingNotNull returns the difference for a stated NOT NULL that the column lacks. Unless the column once had NOT
// NULL, that is an error, since the program would run without a constraint that it relies on.
func (c *comparison) missingNotNull(has state.Column) Difference {
	diff := Difference{Verdict: Impossible, Fact: columnFact(has.Name, "allows nulls"), Reason: "Entries may have nulls in it."}
	if slices.ContainsFunc(has.Former, func(was state.Definition) bool { return was.NotNull }) {
		diff.Verdict, diff.Reason = Kept, "Its NOT NULL was dropped. "+reasonFormerVersion
		return diff
	}
	name := quote.Name(has.Name)
	if c.desc.Schema.IsTable() {
		diff.Alter = c.alter("ALTER COLUMN " + name + " SET NOT NULL")
	} else {
		diff.Instead = "Leave out NOT NULL. To refuse nulls, run " + c.alter(c.addCheck("CHECK ("+name+" IS NOT NULL)")) + "."
	}
	return diff
}

// compareType returns the difference for a column whose stated type is not the present one. If the verdict is Applied,
// it also gives the stated type to the column that its last argument points to.
func (c *comparison) compareType(def sql.ColumnDef, wants state.Column, has *state.Column) Difference {
	to := datum.OID(wants.Type)
	diff := c.columnChange(def, sql.SetType, fmt.Sprintf("has type %s, not %s", typeText(*has), typeText(wants)), "TYPE "+typeText(wants))
	widens, narrows := rowcodec.Widens(has, to, wants.Typmod), rowcodec.Widens(&wants, datum.OID(has.Type), has.Typmod)
	isStated := func(was state.Definition) bool { return was.Type == wants.Type && was.Typmod == wants.Typmod }
	switch {
	case widens && narrows && to != datum.TextOID: // otherwise two programs would change the type back and forth
		diff.Verdict, diff.Reason = Kept, "Both types have the same values."
	case widens:
		// An error is ignored here, because the ALTER action fails with the same error.
		_ = rowcodec.Widen(has, to, wants.Typmod)
	case narrows && slices.ContainsFunc(has.Former, isStated):
		diff.Verdict, diff.Alter, diff.Reason = Kept, "", "The column was widened from that type, and entries may have larger values."
	case narrows:
		diff.Verdict, diff.Alter, diff.Reason = Impossible, "", "A column is never narrowed, because entries may have larger values."
		diff.Instead = "State the type " + typeText(*has) + ". For values of the narrower type, add another column: " +
			c.alter("ADD COLUMN "+quote.Name(c.unusedName(def.Name))+" "+typeText(wants)) + ";"
	default:
		diff.Verdict, diff.Alter, diff.Reason = Impossible, "", "Entries are never rewritten, so a type can only be widened."
	}
	return diff
}

// unusedName returns a name for a column that takes the place of another.
func (c *comparison) unusedName(column string) string {
	for n := 2; ; n++ {
		suffix := fmt.Sprint("_", n)
		if name := datum.CutName(column, state.NameMax-len(suffix)) + suffix; c.desc.Schema.Index(name) < 0 && !c.isFormerColumn(name) {
			return name
		}
	}
}

// compareDefault compares two defaults as values of the type that the column is going to have.
func (c *comparison) compareDefault(def sql.ColumnDef, has state.Column) {
	wants := has
	wants.Default, wants.DefaultText = nil, ""
	if err := c.stated.SetDefault(&wants, def.Default); err != nil {
		c.note(Impossible, columnFact(def.Name, "cannot have that default"), "Its type is "+typeText(has)+".")
		return
	}
	if from, to := defaultText(has), defaultText(wants); from != to {
		c.found = append(c.found, c.columnChange(def, sql.SetDefault, "has the default "+from+", not "+to, "SET DEFAULT "+to))
	}
}

// columnText returns the SQL that declares a column, without the constraint of a key.
func columnText(c state.Column) string {
	words := []string{quote.Name(c.Name), typeText(c)}
	if c.NotNull {
		words = append(words, "NOT NULL")
	}
	if c.DefaultText != "" {
		words = append(words, "DEFAULT", defaultText(c))
	}
	return strings.Join(words, " ")
}

func typeText(c state.Column) string { return datum.FormatType(datum.OID(c.Type), c.Typmod) }

// defaultText prints a default's value in a canonical form. Column.DefaultText is not canonical: it depends on how
// the value was written.
func defaultText(c state.Column) string {
	if c.Default == nil {
		return cmp.Or(c.DefaultText, "NULL")
	}
	t := datum.OID(c.Type)
	value, err := rowcodec.ReadValue(&c, c.Default)
	if err != nil || datum.IsReg(t) || t == datum.BoolOID {
		return c.DefaultText
	}
	text := datum.NewCodec(datum.DefaultStyle(), nil).Text(t, value)
	if (datum.IsInteger(t) || t == datum.NumericOID) && strings.Trim(text, "-.0123456789") == "" {
		return text
	}
	return quote.Literal(text)
}
