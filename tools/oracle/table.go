package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// A table is a random list of columns, which is a stream in WALLE and a table in PostgreSQL. Its first column is id.
type table struct {
	name    string
	columns []tableColumn
	named   int // how many names were given to columns
	rows    int // how many ids were given to rows
}

type tableColumn struct {
	column
	// The field good lists values that the column has accepted. A statement tries only one new value, and takes all
	// others from these lists. So it has at most one error.
	good []string
}

// modified lists types with modifiers. Each accepts the first literal of its base type.
var modified = map[datum.OID][]string{
	datum.VarcharOID:          {"varchar(1)", "varchar(5)"},
	datum.BPCharOID:           {"char", "char(4)"},
	datum.NumericOID:          {"numeric(10,2)", "numeric(3)", "numeric(30,12)", "numeric(4,-2)"},
	datum.TimeOID:             {"time(0)", "time(2)"},
	datum.TimestampOID:        {"timestamp(0)", "timestamp(2)"},
	datum.TimestamptzOID:      {"timestamptz(3)"},
	datum.IntervalOID:         {"interval(1)", "interval day", "interval year to month", "interval hour to second(2)"},
	arrayOf(datum.NumericOID): {"numeric(5,1)[]"},
}

// declare adds a column to t, and returns its definition.
func (g *generator) declare(t *table, added bool) string {
	typ := pick(g, allTypes)
	c := tableColumn{column{t.newName(), typ}, []string{literals[typ][0]}}
	t.columns = append(t.columns, c)
	definition, value := c.name+" "+datum.FormatType(typ, -1), pick(g, literals[typ])
	if modified[typ] != nil && g.chance(70) {
		definition, value = c.name+" "+pick(g, modified[typ]), c.good[0]
	}
	hasDefault := g.chance(40) && !strings.HasPrefix(value, "null")
	if hasDefault {
		definition += " default " + value
	}
	if g.chance(20) && (hasDefault || !added) {
		definition += " not null"
	}
	return definition
}

func (t *table) newName() string {
	t.named++
	return fmt.Sprint("c", t.named)
}

func (t *table) names() string {
	names := []string{"id"}
	for _, c := range t.columns {
		names = append(names, c.name)
	}
	return strings.Join(names, ", ")
}

// source is the table as an item of FROM.
func (t *table) source(alias string) source {
	columns := []column{{"id", datum.Int4OID}}
	for _, c := range t.columns {
		columns = append(columns, c.column)
	}
	return source{text(t.name + " as " + alias), qualified(alias, columns)}
}

// A change is a statement that is not a query. In sql, RELATION stands for STREAM or TABLE.
type change struct {
	label, sql string
	args       []string
	done       func() // updates the table if both sides have accepted the statement; may be nil
}

func (g *generator) create(t *table) change {
	definitions := []string{"id int"}
	for range 1 + g.rng.IntN(6) {
		definitions = append(definitions, g.declare(t, false))
	}
	return change{label: "CREATE", sql: "create RELATION " + t.name + " (" + strings.Join(definitions, ", ") + ")"}
}

func (g *generator) change(t *table) change {
	i := g.rng.IntN(len(t.columns))
	switch roll := g.rng.IntN(100); {
	case roll < 6:
		return change{label: "ADD COLUMN", sql: "alter RELATION " + t.name + " add column " + g.declare(t, true)}
	case roll < 10:
		to := pick(g, []string{t.newName(), pick(g, t.columns).name})
		return change{label: "RENAME COLUMN", sql: "alter RELATION " + t.name + " rename " + t.columns[i].name + " to " + to,
			done: func() { t.columns[i].name = to }}
	case roll < 18:
		return g.insertQuery(t, i)
	}
	return g.insertValues(t, i)
}

// insertValues tries a value for column i.
func (g *generator) insertValues(t *table, i int) change {
	t.rows++
	values := []string{fmt.Sprint(t.rows)}
	for _, c := range t.columns {
		values = append(values, pick(g, c.good))
	}
	ch, value := change{label: "INSERT"}, g.columnValue(t.columns[i].t)
	values[1+i], ch.done = value, func() { t.columns[i].good = append(t.columns[i].good, value) }
	if quoted, ok := strings.CutPrefix(value, "'"); ok && strings.HasSuffix(quoted, "'") && g.chance(40) {
		values[1+i], ch.args = "$1", []string{strings.ReplaceAll(quoted[:len(quoted)-1], "''", "'")}
		ch.done = nil
	}
	list := " (" + t.names() + ")"
	if g.chance(30) {
		list = ""
		if g.chance(50) && slices.Contains(t.columns[i].good, value) {
			values = values[:2+i]
		}
	}
	ch.sql = "insert into " + t.name + list + " values (" + strings.Join(values, ", ") + ") returning " + t.names()
	return ch
}

// columnValue returns a value for a column of type t. The value usually has that type, and is often an untyped
// literal.
func (g *generator) columnValue(t datum.OID) string {
	switch roll := g.rng.IntN(100); {
	case roll < 8:
		return "default"
	case roll < 30:
		t = pick(g, allTypes)
	}
	literal := pick(g, literals[t])
	if bare, _, ok := strings.Cut(literal, "'::"); ok && literal[0] == '\'' && g.chance(60) {
		return bare + "'"
	}
	return literal
}

// insertQuery copies a row, but puts the value of a random column into column i.
func (g *generator) insertQuery(t *table, i int) change {
	t.rows++
	values := strings.Split(t.names(), ", ")
	values[0], values[1+i] = fmt.Sprint(t.rows), pick(g, values)
	return change{label: "INSERT … SELECT", sql: fmt.Sprintf("insert into %s select %s from %[1]s where id = %[3]d",
		t.name, strings.Join(values, ", "), 1+g.rng.IntN(t.rows))}
}

// tableQuery returns a query over g.table. It never reads whole rows, because a stream adds its own columns to them.
func (g *generator) tableQuery() *node {
	forms := []func() *node{g.filtered, g.filtered, g.plain, g.plain, g.grouped, g.grouped, g.windowed, g.correlated, g.joined}
	return pick(g, forms)()
}

// filtered returns a query that compares a column with a literal. A scan evaluates such a filter itself.
func (g *generator) filtered() *node {
	c := pick(g, g.table.columns)
	operator := pick(g, []string{" = ", " = ", " <> ", " < ", " >= "})
	return queryNode("filter", "select "+g.table.names()+" from "+g.table.name+" where "+c.name+operator,
		expression(c.t, "literal", pick(g, literals[c.t])))
}

// descriptions are queries for all rows of t, and for what the catalogs say of its columns.
func (t *table) descriptions() []string {
	return []string{
		"select " + t.names() + " from " + t.name,
		"select attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attndims from pg_attribute " +
			"where attrelid = '" + t.name + "'::regclass and attname ~ '^c[0-9]'",
		"select concat_ws('|', column_name, data_type, udt_name, is_nullable, column_default is null, interval_type), " +
			"array[character_maximum_length::int, character_octet_length, numeric_precision, numeric_precision_radix, " +
			"numeric_scale, datetime_precision]::text from information_schema.columns " +
			"where table_name = '" + t.name + "' and column_name ~ '^c[0-9]'",
	}
}
