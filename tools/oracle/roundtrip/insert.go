package roundtrip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// These limits keep a statement within WALLE's limits for a transaction and for tokens, and keep row-by-row inserts to
// a few seconds.
var (
	oneStatement = limits{most: transactionCost}
	longText     = limits{most: 300}
	rowByRow     = limits{most: 300}
)

var insertWays = []*wayIn{
	{name: "INSERT of literals", statements: insertLiterals, limits: oneStatement},
	{name: "INSERT of text parameters", statements: insertParams(pgproto3.TextFormat), limits: oneStatement},
	{name: "INSERT of binary parameters", statements: insertParams(pgproto3.BinaryFormat), limits: oneStatement},
	{name: "INSERT of text, row by row", statements: eachRow(insertParams(pgproto3.TextFormat)), limits: rowByRow},
	{name: "INSERT of binary, row by row", statements: eachRow(insertParams(pgproto3.BinaryFormat)), limits: rowByRow},
	{name: "INSERT of parameters with casts", statements: insertCut, casts: true, limits: longText},
	{name: "INSERT of parameters used twice", statements: eachRow(insertTwice), limits: rowByRow},
	{name: "INSERT of expressions", statements: insertCasts("%s VALUES %s"), limits: longText},
	{name: "INSERT without a list of columns", statements: insertUnlisted, gives: allColumns, limits: oneStatement},
	{name: "INSERT with DEFAULT", statements: insertWithDefault, limits: oneStatement},
	{name: "INSERT of DEFAULT VALUES", statements: eachRow(insertDefaults), gives: noColumn, fits: kind.takesEmptyRows, limits: rowByRow},
	{name: "INSERT by EXECUTE", statements: insertByExecute, limits: rowByRow},
	{name: "INSERT from VALUES", statements: insertCasts("%s SELECT * FROM (VALUES %s) AS v"), limits: longText},
	{name: "INSERT from WITH", statements: insertCasts("WITH v AS MATERIALIZED (VALUES %[2]s) %[1]s TABLE v"), limits: longText},
	{name: "INSERT from unnest", statements: insertUnnested, limits: oneStatement},
	{name: "INSERT from JSON", statements: insertJSON, takes: fitsJSON, reads: true, limits: oneStatement},
	{name: "INSERT from a table", statements: insertSelected, reads: true, limits: oneStatement},
	{name: "INSERT of ids, twice", statements: insertIDs, fits: kind.isClaimed, limits: oneStatement},
	{name: "INSERT of versions", statements: insertVersions, fits: kind.hasVersions, limits: oneStatement},
	{name: "INSERT of unique keys, twice", statements: insertKeys, gives: allColumns, fits: kind.hasUniqueKey, limits: oneStatement},
}

type statementsFunc = func(*trip, batch) []statement

// trip.into returns the beginning of an INSERT, up to where its rows start.
func (t *trip) into(columns []*column) string {
	return fmt.Sprintf("INSERT INTO %s (%s)%s", t.name, listOf(columns), t.overriding(columns))
}

func (t *trip) overriding(columns []*column) string {
	if t.counterForm.always && slices.Contains(columns, t.counterColumn) {
		return " OVERRIDING SYSTEM VALUE"
	}
	return ""
}

// tuples writes the rows for VALUES.
func (b batch) tuples(write func(*column, value) string) string {
	return joined(b.rows, ", ", func(row []value) string {
		items := make([]string, len(row))
		for i, c := range b.columns {
			items[i] = write(c, row[i])
		}
		return "(" + strings.Join(items, ", ") + ")"
	})
}

func (b batch) literals() string {
	return b.tuples(func(_ *column, v value) string { return literal(v) })
}

func eachRow(statements statementsFunc) statementsFunc {
	return func(t *trip, b batch) (list []statement) {
		for i := range b.rows {
			list = append(list, statements(t, b.slice(i, i+1))...)
		}
		return list
	}
}

// inserting returns a list with one statement: sql, followed by the trip's RETURNING clause.
func (t *trip) inserting(sql string, params ...value) []statement {
	return []statement{{sql: sql + t.returning, params: params}}
}

func insertLiterals(t *trip, b batch) []statement {
	return t.inserting(t.into(b.columns) + " VALUES " + b.literals())
}

func insertParams(format int16) statementsFunc {
	return func(t *trip, b batch) []statement {
		return mapped(b.chunks(), func(b batch) statement {
			s := statement{paramFormat: format, resultFormat: format}
			tuples := b.tuples(func(c *column, v value) string {
				if format == pgproto3.BinaryFormat {
					v = c.typ.binary(v)
				}
				s.params = append(s.params, v)
				return fmt.Sprint("$", len(s.params))
			})
			s.sql = t.into(b.columns) + " VALUES " + tuples + t.returning
			return s
		})
	}
}

// insertCasts returns a way to insert literals with casts. The format string gets two arguments: the beginning of the
// INSERT, and its tuples.
func insertCasts(format string) statementsFunc {
	return func(t *trip, b batch) []statement {
		tuples := b.tuples(func(c *column, v value) string { return literal(v) + "::" + c.typ.sql })
		return t.inserting(fmt.Sprintf(format, t.into(b.columns), tuples))
	}
}

func insertUnlisted(t *trip, b batch) []statement {
	return t.inserting("INSERT INTO " + t.name + " AS alias" + t.overriding(b.columns) + " VALUES " + b.literals())
}

func insertWithDefault(t *trip, b batch) []statement {
	tuples := joined(b.rows, "), (", func(row []value) string {
		return joined(t.columns, ", ", func(c *column) string {
			if i := slices.Index(b.columns, c); i >= 0 {
				return literal(row[i])
			}
			return "DEFAULT"
		})
	})
	return t.inserting("INSERT INTO " + t.name + " VALUES (" + tuples + ")")
}

func insertDefaults(t *trip, _ batch) []statement {
	return t.inserting("INSERT INTO " + t.name + " DEFAULT VALUES")
}

func insertByExecute(t *trip, b batch) []statement {
	name := fmt.Sprint("from_", b.first)
	t.writer.exec("PREPARE %s AS %s", name, insertParams(pgproto3.TextFormat)(t, b.slice(0, 1))[0].sql)
	return mapped(b.rows, func(row []value) statement {
		return statement{sql: "EXECUTE " + name + " (" + joined(row, ", ", literal) + ")"}
	})
}

func insertUnnested(t *trip, b batch) []statement {
	var params []value
	var arrays []string
	for i := range b.columns {
		params = append(params, value(vector(mapped(b.rows, func(row []value) value { return row[i] })).String()))
		arrays = append(arrays, fmt.Sprintf("$%d::text[]", i+1))
	}
	casts := joined(b.columns, ", ", func(c *column) string {
		if c.typ.is("regclass") { // its cast from text takes only names
			return c.name + "::oid"
		}
		return c.name + "::" + c.typ.sql
	})
	return t.inserting(fmt.Sprintf("%s SELECT %s FROM unnest(%s) AS u(%s)",
		t.into(b.columns), casts, strings.Join(arrays, ", "), listOf(b.columns)), params...)
}

func insertJSON(t *trip, b batch) []statement {
	sql := fmt.Sprintf("%s SELECT %s FROM json_populate_recordset(NULL::%s, $1)", t.into(b.columns), listOf(b.columns), t.name)
	return t.inserting(sql, value("["+strings.Join(b.objects(), ",")+"]"))
}

func insertSelected(t *trip, b batch) []statement {
	return t.inserting(t.into(b.columns) + " SELECT * FROM " + t.source(b))
}

// source returns the name of a new table with the rows of a batch.
func (t *trip) source(b batch) string {
	name := fmt.Sprint(t.name, "_from_", b.first)
	t.define("CREATE TABLE %s (%s) WITH (lease = '1min')", name, joined(b.columns, ", ", (*column).nameAndType))
	t.created = append(t.created, name)
	t.writer.fill(name, b)
	return name
}

func insertUnlessConflict(t *trip, b batch, target string) []statement {
	return t.inserting(t.into(b.columns) + " VALUES " + b.literals() + " ON CONFLICT " + target + " DO NOTHING")
}

func insertIDs(t *trip, b batch) []statement {
	b = b.with(t.ids)
	return append(insertUnlessConflict(t, b, ""), insertUnlessConflict(t, b, "(entry_id)")...)
}

func insertVersions(t *trip, b batch) []statement {
	return insertUnlessConflict(t, b.with(t.versions), "")
}

func insertKeys(t *trip, b batch) []statement {
	name, columns := t.constraint()
	half := insertUnlessConflict(t, b.slice(0, (len(b.rows)+1)/2), columns)
	return append(half, insertUnlessConflict(t, b, "ON CONSTRAINT "+name)...)
}
