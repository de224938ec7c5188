package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// For some clients, * includes the hidden id columns of a table (see relation.Desc.Exposed). These ids differ in every
// row, but a query must still return the same rows as for any other client. The analyzer therefore marks an id that
// was selected only through *, and the mark passes through subqueries.
//
// A marked id is left out wherever rows are compared: in DISTINCT, GROUP BY, set operations, NATURAL JOIN, and whole
// rows in a condition.
//
// It is also left out wherever columns count by position, unless the statement has made room for the ids: in lists of
// aliases, in subqueries of expressions, and in INSERT.

// exposure marks a hidden id column that was selected only through *. It is zero for other columns.
type exposure struct {
	exposed bool
	// uniqueIn identifies the id's table if the same * has also listed that table's unique key, and is 0 otherwise. If
	// uniqueIn is set, the id is harmless in comparisons, because rows with different ids also differ in that key.
	uniqueIn OID
}

func exposureIn(table *relation.Desc) exposure {
	if table.Key != nil && table.Key.Unique {
		return exposure{exposed: true, uniqueIn: table.OID}
	}
	return exposure{exposed: true}
}

func (x exposure) isExposed() bool     { return x.exposed }
func (x exposure) separatesRows() bool { return x.exposed && x.uniqueIn == 0 }

// mayNeedIDs reports whether a query may have failed because it names an id column that was left out, as SELECT
// DISTINCT * … ORDER BY entry_id does. Such a query works only for a client that sees the ids, so it is analyzed again
// with all ids kept.
func (a *analyzer) mayNeedIDs(err error) bool {
	lacksColumn := pgerror.HasCode(err, pgerrcode.UndefinedColumn) || pgerror.HasCode(err, pgerrcode.InvalidColumnReference)
	return lacksColumn && !a.keepsIDs && slices.ContainsFunc(a.tables, func(t relation.Relation) bool { return t.Desc().Exposed > 0 })
}

// unmarkIDs clears the exposure of all columns. n must be the namespace of a single relation.
func (n namespace) unmarkIDs() {
	for i := range n.columns {
		n.columns[i].exposure, n.entries[0].columns[i].exposure = exposure{}, exposure{}
	}
}

// withoutSeparatingIDs removes exposed ids from a select list if DISTINCT or GROUP BY is going to merge equal rows,
// because the ids would keep those rows apart.
func withoutSeparatingIDs(list []target, stmt *pg_query.SelectStmt) []target {
	for _, key := range stmt.DistinctClause {
		if i, ok, _ := position(key, len(list), ""); ok && list[i].exposed { // the builder reports an error
			return slices.DeleteFunc(list, target.isExposed)
		}
	}
	if !slices.ContainsFunc(list, target.separatesRows) {
		return list
	}
	mergesGroups := stmt.GroupClause != nil && !syntax.Mentions("entry_id", stmt.GroupClause...)
	if mergesGroups || syntax.IsDistinct(stmt) {
		return slices.DeleteFunc(list, target.separatesRows)
	}
	return list
}

// aliasedColumns returns the indexes of the columns that a list of aliases names, in order. It skips exposed ids,
// unless there are more aliases than other columns.
func aliasedColumns[C interface{ isExposed() bool }](columns []C, aliases int) []int {
	var all, declared []int
	for i, c := range columns {
		all = append(all, i)
		if !c.isExposed() {
			declared = append(declared, i)
		}
	}
	if aliases > len(declared) {
		return all
	}
	return declared
}

func (q *query) widthWithoutIDs() int { return len(aliasedColumns(q.columns, 0)) }

// fit drops the exposed ids from the query's columns, unless the query already has the expected width.
func (q *query) fit(width int) {
	if len(q.columns) != width {
		q.dropIDs()
	}
}

func (q *query) dropIDs() {
	if !slices.ContainsFunc(q.columns, outColumn.isExposed) {
		return
	}
	kept := aliasedColumns(q.columns, 0)
	q.plan = &projectNode{input: q.plan, exprs: mapped(kept, q.columnExpr)}
	q.columns = mapped(kept, func(i int) outColumn { return q.columns[i] })
}

// alignIDs makes the two sides of a set operation agree on their exposed ids. The result takes its exposure from the
// left side.
func alignIDs(left, right *query, comparesRows bool) {
	samePlaces := slices.EqualFunc(left.columns, right.columns, func(l, r outColumn) bool { return l.exposed == r.exposed })
	sameKeys := slices.EqualFunc(left.columns, right.columns, func(l, r outColumn) bool {
		return l.exposure == r.exposure && !l.separatesRows()
	})
	switch {
	case sameKeys:
	case samePlaces && !comparesRows:
		for i := range left.columns {
			left.columns[i].uniqueIn = 0
		}
	case left.widthWithoutIDs() == right.widthWithoutIDs():
		left.dropIDs()
		right.dropIDs()
	default:
		// The other side has ordinary columns in the positions of the ids, as a stream does.
		for i := range left.columns {
			left.columns[i].exposure = exposure{}
		}
	}
}
