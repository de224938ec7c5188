package query

import (
	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// analyzer turns the parser's tree into typed expressions and plans. It lives for one
// statement.
type analyzer struct {
	env     Env
	catalog pgcatalog.Catalog
	params  *params
	codec   *Codec
	// The field into is the SELECT of INSERT … SELECT. The columns of that SELECT are assigned to the targets.
	into    *pg_query.SelectStmt
	targets []Target
	// outermost is the top-level query, which contains all others that are being analyzed.
	outermost *pg_query.SelectStmt
	// keepsIDs says that exposed id columns are treated like any other column: see mayNeedIDs.
	keepsIDs bool
	// steps lists the recursive queries whose work tables the analyzed expressions have read so far.
	steps []*recursion
	// volatile counts the calls of volatile functions so far.
	volatile     int
	counterCalls CounterCalls
	// hasEffects says that a volatile call has a side effect.
	hasEffects bool
	// hasVolatileSet says that a volatile call returns rows, as the functions of replication slots do.
	hasVolatileSet bool
	subqueryNames  syntax.SubqueryNames
	// The list reads has all relations that the statement has named so far. The list tables has only the relations
	// that the statement names directly in FROM, and not through a function.
	reads, tables []relation.Relation
	// subqueries lists the subqueries of expressions that have not been simplified yet.
	subqueries []*query
	// hasTail says that tail(), or a continuous walle.read(), was called so far.
	hasTail bool
	// pages counts the calls of walle.read() that are not continuous.
	pages int
	// constants counts the memory of those constants in the plan that can be much larger than their text.
	constants memory.Tally
	work      work
}

func newAnalyzer(env Env) *analyzer {
	return &analyzer{
		env:       env,
		catalog:   env.catalog(),
		params:    newParams(env),
		codec:     NewCodec(env),
		constants: memory.Tally{Room: env.room()},
		work:      work{running: env.Running, memory: env.Memory},
	}
}

// maxColumns is how many columns a result may have, as in PostgreSQL. The
// protocol counts them in 16 bits.
const maxColumns = 1664

// prepareSelect plans a whole statement.
func (a *analyzer) prepareSelect(stmt *pg_query.SelectStmt, targets []Target) (*Prepared, error) {
	a.into, a.targets = stmt, targets
	q, err := a.query(stmt, nil)
	if a.mayNeedIDs(err) {
		typing := a.params.typing
		*a = *newAnalyzer(a.env)
		a.keepsIDs, a.params.typing = true, typing
		return a.prepareSelect(stmt, targets)
	}
	if err != nil {
		return nil, err
	}
	if len(q.columns) > maxColumns {
		return nil, pgerror.Newf(pgerrcode.TooManyColumns, "target lists can have at most %d entries", maxColumns)
	}
	switch endless, err := a.checkTails(q.plan); {
	case err != nil:
		return nil, err
	case endless && targets != nil:
		return nil, errEndless("INSERT … SELECT")
	}
	if targets != nil {
		if q, err = a.assignColumns(q, targets); err != nil {
			return nil, err
		}
	}
	markReturned(q.plan)
	root := a.simplify(q.plan)
	return &Prepared{fields: fieldsOf(q.columns), params: a.params, env: a.env, root: root,
		reads: a.reads, tables: a.tables, readsNothing: a.readsNothing(root), hasTail: a.hasTail}, nil
}

// assignUnknown handles the select list of INSERT … SELECT. A literal or parameter of unknown type takes the type of
// its target column. A parameter that got its type from another use is converted here too, because later steps can no
// longer tell that the value is a parameter.
func (a *analyzer) assignUnknown(stmt *pg_query.SelectStmt, list []target) (err error) {
	if a.into != stmt {
		return nil
	}
	compares := len(stmt.DistinctClause) > 0 || len(stmt.SortClause) > 0
	for i := range min(len(list), len(a.targets)) {
		e := list[i].e
		if unknown := e.typ() == datum.UnknownOID; (unknown && !compares) || (!unknown && isOpenParam(e)) {
			if list[i].e, err = a.assign(e, a.targets[i], syntax.Location(list[i].node)); err != nil {
				return err
			}
		}
	}
	return nil
}

// assignColumns converts the columns of a query to the targets of INSERT … SELECT.
func (a *analyzer) assignColumns(q *query, targets []Target) (*query, error) {
	q.fit(len(targets))
	if len(q.columns) > len(targets) {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "INSERT has more expressions than target columns")
	}
	if len(q.columns) < len(targets) && !targets[len(q.columns)].Optional {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "INSERT has more target columns than expressions")
	}
	out := &query{columns: append([]outColumn(nil), q.columns...)}
	exprs := make([]expr, len(q.columns))
	for i := range q.columns {
		e, err := a.assign(q.columnExpr(i), targets[i], 0)
		if err != nil {
			return nil, err
		}
		exprs[i] = e
		out.columns[i].t, out.columns[i].typmod = targets[i].Type, targets[i].Typmod
	}
	out.plan = &projectNode{input: q.plan, exprs: exprs}
	return out, nil
}

// prepareExprs plans expressions that stand alone.
func (a *analyzer) prepareExprs(nodes []*pg_query.Node, targets []Target) (*Exprs, error) {
	if len(nodes) > len(targets) {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "INSERT has more expressions than target columns")
	}
	s := &scope{clause: clauseValues, level: &levelState{}}
	out := &Exprs{env: a.env}
	var err error
	if out.exprs, err = a.assignedRow(nodes, targets, s); err != nil {
		return nil, err
	}
	for i, e := range out.exprs {
		out.fields = append(out.fields, fieldsOf([]outColumn{{name: targets[i].Name, t: e.typ(), typmod: typmodOf(e)}})...)
	}
	if a.hasPageBesideStream() {
		return nil, errPageInExpression
	}
	a.simplify(nil)
	out.reads, out.tables = a.reads, a.tables
	return out, nil
}

// assignedRow analyzes values and assigns them to their targets. Like PostgreSQL, it analyzes all values before it
// assigns the first one.
func (a *analyzer) assignedRow(nodes []*pg_query.Node, targets []Target, s *scope) (row []expr, err error) {
	row = make([]expr, len(nodes))
	assign := func(i int) (err error) {
		row[i], err = a.assign(row[i], targets[i], syntax.Location(nodes[i]))
		return err
	}
	for i, n := range nodes {
		if n.GetSetToDefault() != nil && targets[i].Default != nil {
			row[i] = newConstant(*targets[i].Default, targets[i].Type)
		} else if row[i], err = a.expr(n, s); err == nil && !a.params.isStrict() {
			err = assign(i)
		}
		if err != nil {
			return nil, err
		}
	}
	for i, n := range nodes {
		if err == nil && a.params.isStrict() && n.GetSetToDefault() == nil {
			err = assign(i)
		}
	}
	return row, err
}

// prepareReturning plans a RETURNING list.
func (a *analyzer) prepareReturning(list []*pg_query.Node, rel *relation.Desc) (*Exprs, error) {
	s := &scope{clause: clauseReturn, level: &levelState{}, width: len(rel.Columns)}
	s.names = relationNames(rel, rel.Name, nil)
	reads := len(a.reads)
	targets, err := a.targetList(list, s)
	if err != nil {
		return nil, err
	}
	if len(a.reads) > reads && a.hasPageBesideStream() {
		return nil, errBesideTail("RETURNING that reads a stream, beside walle.read(),", "Read the stream in a later statement.")
	}
	out := &Exprs{env: a.env}
	var columns []outColumn
	for _, t := range targets {
		e, err := a.unknownToText(t.e)
		if err != nil {
			return nil, err
		}
		out.exprs = append(out.exprs, e)
		columns = append(columns, columnOf(t.name, e, s))
	}
	a.simplify(nil)
	out.fields, out.reads, out.tables = fieldsOf(columns), a.reads, a.tables
	return out, nil
}

// query is an analyzed query: its plan makes rows of exactly these columns.
type query struct {
	plan    planNode
	columns []outColumn
	// correlated says that the plan reads rows of enclosing queries.
	correlated bool
	// volatile says that it calls a volatile function, at any depth.
	volatile bool
	// outerReads lists the columns that a subquery reads from the enclosing row for which it is evaluated.
	outerReads []expr
	// firstUse and lastUse delimit the part of the enclosing level's outerUses that this subquery has added.
	firstUse, lastUse int
	// twin is an earlier subquery that is the same expression, or nil.
	twin *query
	// remembers says that a correlated subquery caches its results, keyed by the values of memoKeys: see memo.
	remembers bool
	memoKeys  []expr
}

// outColumn is a column of a query's result.
type outColumn struct {
	name   string
	t      OID
	typmod int32
	origin relation.Origin
	// literal is set if the column is a literal of unknown type. A UNION may still give it a type.
	literal *constant
	shape   []outColumn // the fields, if it is a record; nil if unknown
	exposure
}

func columnOf(name string, e expr, s *scope) outColumn {
	e = asWritten(e)
	c := outColumn{name: name, t: e.typ(), typmod: typmodOf(e), shape: recordShape(e)}
	// Clients assume that a result column is NOT NULL if its origin is. So a column that an outer join can make null
	// must have no origin.
	if entry, n := relationColumn(e, s); entry != nil && !(entry.padded && entry.desc.Columns[n].NotNull) {
		c.origin = entry.desc.Origin(n)
	}
	return c
}

// relationColumn returns the relation of which e is a column, and the column's index. entry is nil for any other expression.
func relationColumn(e expr, s *scope) (entry *rangeEntry, index int) {
	if ref, ok := e.(*column); ok {
		for _, other := range s.names.entries {
			if n := ref.index - other.first; other.desc != nil && n >= 0 && n < len(other.desc.Columns) {
				entry, index = other, n
			}
		}
	}
	return entry, index
}

func fieldsOf(columns []outColumn) []Field {
	return mapped(columns, func(c outColumn) Field {
		return Field{Name: c.name, Type: c.t, Size: datum.TypeSize(c.t), Typmod: c.typmod, Origin: c.origin}
	})
}
