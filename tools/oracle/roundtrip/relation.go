package roundtrip

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A relation is the model of a stream or table: what it must contain.
type relation struct {
	kind
	name    string
	columns []*column // the declared ones
	checks  []string
	rows    int
	named   int // how many names its columns have had

	keyColumn, counterColumn *column // nil if there is none
	secondKeyColumn          *column // the second column of a unique key with two columns
	ballast                  *column // its values are lengthened to reach a size in bytes; may be nil
	counterForm              counterForm

	ids, versions *column        // the columns entry_id and version
	latest        map[string]int // the version of each key
}

type column struct {
	name   string
	typ    *columnType
	values []value // its value in each row

	notNull    bool
	defaultSQL string // "" if it has none
	byDefault  value
	unrounded  value // the default as it was written, if it is a constant that differs from the field byDefault
	fixed      bool  // it cannot be dropped, or get another default
	// patternFor is set if this column holds patterns. Each pattern matches only the value that the column patternFor
	// has in the same row.
	patternFor *column
}

// A shape holds what the ways of a case require of its relation.
type shape struct {
	allTypes bool // it has a column of each type, instead of a few columns
	optional bool // rows can leave out any column but the key
	ballast  bool
	rows     int
}

func newRelation(d dice, name string, k kind, s shape) *relation {
	r := &relation{kind: k, name: name, latest: map[string]int{}}
	r.ids = &column{name: "entry_id", typ: typeNamed("int8")}
	r.versions = &column{name: "version", typ: typeNamed("int8")}
	if k.bytes {
		r.ballast = &column{name: "data", typ: typeNamed("bytea"), notNull: true}
		r.columns = []*column{r.ballast}
		return r
	}
	types := allTypes
	if !s.allTypes {
		types = mapped(make([]int, 1+d.IntN(6)), func(int) *columnType { return anyType(d) })
	}
	for _, t := range types {
		r.addWithRules(d, t, s.optional)
	}
	if s.ballast {
		r.ballast = r.addFixed(typeNamed(pick(d, "text", "bytea")))
	}
	if s.allTypes || d.oneIn(4) {
		r.addPattern()
	}
	r.addCounterAndKey(d, s.rows)
	r.columns = shuffled(d, r.columns)
	return r
}

func (r *relation) newName() string {
	r.named++
	return "c" + strconv.Itoa(r.named)
}

func (r *relation) add(t *columnType) *column {
	c := &column{name: r.newName(), typ: t}
	r.columns = append(r.columns, c)
	return c
}

func (r *relation) addFixed(t *columnType) *column {
	c := r.add(t)
	c.fixed = true
	return c
}

// addWithRules adds a column that may have a default, NOT NULL or a check.
func (r *relation) addWithRules(d dice, t *columnType, optional bool) {
	c := r.add(t)
	if d.oneIn(3) {
		c.drawDefault(d, d.oneIn(3))
	}
	c.notNull = d.oneIn(5) && (c.byDefault != nil || !optional)
	if c.notNull && d.oneIn(2) {
		c.fixed, r.checks = true, append(r.checks, c.name+" IS NOT NULL")
	}
}

// addPattern adds a text column, a column with a pattern for that text, and a CHECK that matches the two. The CHECK
// fails if WALLE evaluates it with a value from another row or column.
func (r *relation) addPattern() {
	subject, pattern := r.addFixed(typeNamed("text")), r.addFixed(typeNamed("jsonb"))
	pattern.patternFor = subject
	r.checks = append(r.checks, fmt.Sprintf("md5(%s) ~ (%s ->> 'pattern')", subject.name, pattern.name))
}

func (r *relation) addCounterAndKey(d dice, rows int) {
	if r.hasCounter() {
		r.counterForm = pick(d, filtered(counterForms, func(f counterForm) bool { return f.last/100 > rows })...)
		r.counterColumn = r.addFixed(typeNamed(r.counterForm.typ))
	}
	switch {
	case r.counter == keyCounter:
		r.keyColumn = r.counterColumn
	case r.hasKey():
		r.keyColumn = r.addFixed(pick(d, filtered(allTypes, func(t *columnType) bool { return t.key >= r.key })...))
		r.keyColumn.notNull = true
	}
	if r.further {
		r.secondKeyColumn = r.addFixed(pick(d, filtered(allTypes, func(t *columnType) bool { return t.key != noKey })...))
		r.secondKeyColumn.notNull = true
		r.secondKeyColumn.drawDefault(d, false)
	}
}

// constraint returns the name of the unique key with keyColumn, and the list of its columns.
func (r *relation) constraint() (name, columns string) {
	if r.further {
		return r.name + "_once", "(" + r.keyColumn.name + ", " + r.secondKeyColumn.name + ")"
	}
	return r.name + "_pkey", "(" + r.keyColumn.name + ")"
}

// drawDefault gives the column a new random default. A computed default is a volatile expression whose value is still
// known.
func (c *column) drawDefault(d dice, computed bool) {
	if c.typ.is("regrole") { // PostgreSQL refuses such a constant in a default
		c.defaultSQL = "NULL"
		return
	}
	v := c.typ.distinctCell(d, 900_000+d.IntN(1000))
	c.defaultSQL, c.byDefault = literal(v.given), v.stored
	c.unrounded = nil
	if !computed && !bytes.Equal(v.given, v.stored) {
		c.unrounded = v.given
	}
	if computed {
		c.defaultSQL = fmt.Sprintf("CASE WHEN random() < 2 THEN %s::%s END", c.defaultSQL, c.typ.sql)
	}
}

func (c *column) isRequired() bool { return c.notNull && c.byDefault == nil }

func (c *column) nameAndType() string { return c.name + " " + c.typ.sql }

func (r *relation) declaration(c *column) string {
	sql := c.nameAndType()
	if c == r.counterColumn {
		sql = c.name + " " + r.counterForm.sql
	}
	if c.notNull {
		sql += " NOT NULL"
	}
	if c.defaultSQL != "" {
		sql += " DEFAULT " + c.defaultSQL
	}
	if (c == r.keyColumn && r.hasUniqueKey() && !r.further) || (c == r.counterColumn && r.further) {
		sql += " PRIMARY KEY"
	}
	return sql
}

// create returns the CREATE statement. It fixes the members and sets a long lease, so that neither a move nor a slow
// machine interrupts a transaction.
func (r *relation) create(members []string) string {
	sql := "CREATE " + r.noun() + " " + r.name
	if !r.bytes {
		checks := mapped(r.checks, func(condition string) string { return "CHECK (" + condition + ")" })
		if r.further {
			name, columns := r.constraint()
			checks = append(checks, "CONSTRAINT "+name+" UNIQUE "+columns)
		}
		sql += " (" + strings.Join(append(mapped(r.columns, r.declaration), checks...), ", ") + ")"
	}
	sql += fmt.Sprintf(" WITH (members = '%s', lease = '1min'", braced(members))
	if r.shared && !r.table {
		sql += ", writers = 'any'"
	}
	if r.key == repeatedKey {
		sql += ", key = '" + r.keyColumn.name + "'"
	}
	return sql + ")"
}

// column returns the column of that name, or nil.
func (r *relation) column(name string) *column {
	for _, c := range slices.Concat(r.columns, []*column{r.ids, r.versions}) {
		if c.name == name {
			return c
		}
	}
	return nil
}

func namesOf(columns []*column) []string {
	return mapped(columns, func(c *column) string { return c.name })
}

func listOf(columns []*column) string { return strings.Join(namesOf(columns), ", ") }

func literal(v value) string {
	if v == nil {
		return "NULL"
	}
	return "'" + strings.ReplaceAll(string(v), "'", "''") + "'"
}
