package query

import (
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/syntax"
)

// wholeRow returns the expression that the entry's bare alias stands for in a query.
func (e *rangeEntry) wholeRow(outermost *pg_query.SelectStmt, at int32) expr {
	if e.scalar && len(e.columns) == 1 {
		e.columns[0].mark()
		return e.columns[0].e
	}
	row := &rowExpr{padded: e.padded, witness: e.witness}
	dropsIDs := slices.ContainsFunc(e.columns, nameColumn.isExposed) && syntax.MayCompareRow(outermost, e.alias, at)
	for i, c := range e.columns {
		if c.hidden || (c.exposed && dropsIDs) {
			continue
		}
		c.mark()
		name := c.name
		if e.desc != nil { // the row has the relation's type, so it ignores the columns' aliases
			name = e.desc.Columns[i].Name
		}
		row.args, row.names, row.aliases = append(row.args, c.e), append(row.names, name), append(row.aliases, c.name)
	}
	return row
}

// addWitness adds a witness column to the nullable side of an outer join. The witness is null only in the rows that
// the join has padded. Without it, a row whose fields are all null could not be told from a missing row.
func (src *source) addWitness(stmt *pg_query.SelectStmt) {
	needs := func(e *rangeEntry) bool {
		return e.mayBeAllNull() && e.witness == nil && syntax.MayReadWholeRow(stmt, e.alias)
	}
	if !slices.ContainsFunc(src.names.entries, needs) {
		return
	}
	src.plan = &projectNode{input: src.plan, exprs: append(src.reachable(), newConstant(datum.Bool(true), datum.BoolOID))}
	for _, e := range src.names.entries {
		if needs(e) {
			e.witness = &column{index: src.width, t: datum.BoolOID, typmod: -1, name: qualified(e.alias, "*")}
		}
	}
	src.width++
}

// mayBeAllNull reports whether the entry may have a row whose fields are all null.
func (e *rangeEntry) mayBeAllNull() bool {
	for i := 0; e.desc != nil && i < len(e.columns); i++ {
		if e.desc.Columns[i].NotNull && !e.columns[i].isUndeclared() {
			return false
		}
	}
	return true
}

// reachable returns the columns of the source's rows. It replaces each column that no name refers to with null.
func (src *source) reachable() []expr {
	row := slices.Repeat([]expr{newConstant(Value{}, datum.BoolOID)}, src.width)
	keep := func(e expr) bool {
		if c, ok := e.(*column); ok {
			row[c.index] = c
		}
		return true
	}
	for _, e := range src.names.entries {
		for _, c := range e.columns {
			walk(c.e, keep)
		}
		keep(e.witness)
	}
	return row
}

// statement returns the SELECT that a scope is part of; nil if there is none.
func (s *scope) statement() *pg_query.SelectStmt {
	for s.partOf == nil && s.outer != nil {
		s = s.outer
	}
	return s.partOf
}
