package query

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// scope holds what names mean within one query level. Looking up a name starts in the innermost scope, and continues
// through outer, which is how a subquery sees the columns of its enclosing queries.
//
// The expressions of a level read rows of width columns, in the order in which FROM has brought them in. In FROM a, b,
// the columns of b follow those of a.
type scope struct {
	outer *scope
	names namespace
	// The namespace beyond holds the names in FROM that this part of the query cannot refer to. If lenient is set,
	// this part can refer to them after all, but only if a name is found nowhere else.
	beyond  namespace
	lenient bool
	width   int
	ctes    map[string]*cte
	level   *levelState
	// usesOuter says that something below refers to an enclosing query, so that the plan
	// must be opened anew for each row of that query.
	usesOuter bool
	// innerReads lists the columns of this level that subqueries and LATERAL items read. It is empty in a copy of a
	// scope.
	innerReads []expr
	// copyOf is the scope from which this one was copied, to analyze a part of its expressions under other rules.
	copyOf *scope
	// nearest, if set, records the distance in query levels to the nearest query that a name has referred to.
	nearest *int
	clause  clause
	// lateral marks the scope that shows a LATERAL item the items to its left. The field referenced says that the item
	// has referred to one of them.
	lateral    bool
	referenced bool
	// joined says that this is the scope of one side of a JOIN, so outer belongs to the same FROM clause.
	joined bool
	// padded says that an outer join may replace the columns in this scope's namespace with nulls. A LATERAL item must
	// not refer to those columns.
	padded bool
	// partOf is the enclosing SELECT. It is set in the scope of a query, and in the scope around an item of its FROM.
	partOf *pg_query.SelectStmt
}

// clause is the part of a statement that is being analyzed; it decides what is allowed.
type clause string

const (
	clauseSelect  clause = "SELECT"
	clauseWhere   clause = "WHERE"
	clauseOn      clause = "JOIN conditions"
	clauseGroup   clause = "GROUP BY"
	clauseHaving  clause = "HAVING"
	clauseOrder   clause = "ORDER BY"
	clauseLimit   clause = "LIMIT"
	clauseOffset  clause = "OFFSET"
	clauseFrom    clause = "functions in FROM"
	clauseValues  clause = "VALUES"
	clauseIndex   clause = "index expressions"
	clauseReturn  clause = "RETURNING"
	clauseFilter  clause = "FILTER"
	clauseAggArgs clause = "aggregate arguments"
	clauseWindow  clause = "window definitions"
)

// clauseName returns the name of the clause for error messages. The scope of a FROM item's siblings has no clause of
// its own.
func (s *scope) clauseName() clause {
	if s.lateral {
		return "FROM clause of their own query level"
	}
	return s.clause
}

// namespace is what FROM makes visible.
type namespace struct {
	columns []nameColumn // by unqualified name, and in the order of *
	entries []*rangeEntry
}

// nameColumn is a column name, together with the expression that the name stands for. If the pointer used is set,
// looking up the name marks the column there, so that a scan reads only the columns that the query needs.
type nameColumn struct {
	name   string
	e      expr
	used   *bool
	hidden bool // it is not part of * and of the whole row
	exposure
}

// shown returns the columns that are not hidden.
func shown(list []nameColumn) (out []*nameColumn) {
	for i := range list {
		if !list[i].hidden {
			out = append(out, &list[i])
		}
	}
	return out
}

func (c *nameColumn) rename(table, name string) {
	c.name, c.exposure = name, exposure{}
	if e, ok := c.e.(*column); ok {
		renamed := *e
		renamed.name = qualified(table, name)
		c.e = &renamed
	}
}

func (c nameColumn) mark() {
	if c.used != nil {
		*c.used = true
	}
}

// rangeEntry is a relation, subquery, function or join with an alias.
type rangeEntry struct {
	schema  string
	alias   string
	columns []nameColumn
	// The fields desc and first are set for a relation. The field first is the position of the relation's first column
	// in the row.
	desc  *relation.Desc
	first int
	// scalar is set for a function that returns single values. Its alias then stands for the value, and not for a row.
	scalar bool
	// padded says that an outer join may fill the row up with nulls.
	padded  bool
	witness expr // a column that is null only in such a padded row (see addWitness); or nil
}

func (n *namespace) add(o namespace) {
	n.columns = append(n.columns, o.columns...)
	n.entries = append(n.entries, o.entries...)
}

// pad marks the entries on the nullable sides of an outer join. left and right are the numbers of entries on each
// side.
func (n *namespace) pad(left, right int, kind joinKind) {
	for i, e := range n.entries[:left+right] {
		if kind == fullJoin || kind == leftJoin && i >= left || kind == rightJoin && i < left {
			padded := *e
			padded.padded = true
			n.entries[i] = &padded
		}
	}
}

// shift moves all columns by delta.
func (n namespace) shift(delta int) namespace {
	move := func(list []nameColumn) []nameColumn {
		return mapped(list, func(c nameColumn) nameColumn {
			c.e = rebase(c.e, delta)
			return c
		})
	}
	out := namespace{columns: move(n.columns)}
	for _, e := range n.entries {
		moved := *e
		moved.columns, moved.first = move(e.columns), e.first+delta
		moved.witness = rebase(e.witness, delta)
		out.entries = append(out.entries, &moved)
	}
	return out
}

// entry finds the entry of an alias, or of schema.relation.
func (n *namespace) entry(schema, alias string, at int32) (*rangeEntry, error) {
	var found *rangeEntry
	for _, e := range n.entries {
		if e.alias == alias && (schema == "" || e.schema == schema) {
			if found != nil {
				return nil, pgerror.Newf(pgerrcode.AmbiguousAlias, "table reference \"%s\" is ambiguous", alias).At(at)
			}
			found = e
		}
	}
	return found, nil
}

func findColumn(list []nameColumn, name string, at int32) (expr, error) {
	var found expr
	for _, c := range list {
		if c.name == name {
			if found != nil {
				return nil, pgerror.Newf(pgerrcode.AmbiguousColumn, "column reference \"%s\" is ambiguous", name).At(at)
			}
			c.mark()
			found = c.e
		}
	}
	return found, nil
}

// within returns a copy of s for a part of an expression in which the rules of another clause apply.
func (s *scope) within(part clause) *scope {
	inner := *s
	inner.copyOf, inner.clause = s, part
	return &inner
}

func (s *scope) original() *scope {
	for s.copyOf != nil {
		s = s.copyOf
	}
	return s
}

func (s *scope) noteInnerRead(column expr) {
	s = s.original()
	s.innerReads = append(s.innerReads, column)
}

func (s *scope) useOuter() {
	for ; s != nil; s = s.copyOf {
		s.usesOuter = true
	}
}

// outward converts an expression of an enclosing scope, so that it can be evaluated in s. The parameter level says how
// many levels further out that scope is.
func (s *scope) outward(e expr, level int) expr {
	for at, n := s, level; n >= 0; at, n = at.outer, n-1 {
		if at.nearest != nil {
			*at.nearest = min(*at.nearest, n)
		}
	}
	if level == 0 {
		return e
	}
	at := s
	for range level {
		at.useOuter()
		at = at.outer
	}
	for copied := at; copied != nil; copied = copied.copyOf {
		copied.referenced = true
	}
	at.level.noteOuterUse(e)
	return rewrite(e, func(e expr) expr {
		switch e := e.(type) {
		case *column:
			at.noteInnerRead(e)
			return &outerColumn{level: level, index: e.index, t: e.t, typmod: e.typmod, name: e.name, shape: e.shape}
		case *outerColumn:
			return deepen(e, level)
		}
		return nil
	})
}

// column resolves a column reference of one to three parts. outermost is analyzer.outermost.
func (s *scope) column(parts []string, at int32, outermost *pg_query.SelectStmt) (expr, error) {
	if len(parts) == 1 {
		return s.unqualified(parts[0], at, outermost)
	}
	name := parts[len(parts)-1]
	entry, level, err := s.table(parts[:len(parts)-1], at)
	if err != nil {
		return nil, err
	}
	e, err := findColumn(preferDeclared(entry.columns, name), name, at)
	if err != nil {
		return nil, err
	}
	if e == nil {
		if e, err = entry.systemColumn(name, at); err != nil {
			return nil, err
		}
	}
	if e == nil {
		return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "column %s.%s does not exist", entry.alias, name).At(at)
	}
	return s.variable(e, level, at)
}

// variable is like outward for a column reference, but first checks that the reference is allowed. For example, LIMIT
// cannot refer to a column of its own query.
func (s *scope) variable(e expr, level int, at int32) (expr, error) {
	found := s
	for range level {
		found = found.outer
	}
	switch {
	case found.clause == clauseLimit, found.clause == clauseOffset:
		return nil, pgerror.Newf(pgerrcode.InvalidColumnReference, "argument of %s must not contain variables", found.clause).At(at)
	case found.padded:
		return nil, pgerror.Newf(pgerrcode.InvalidColumnReference, "invalid reference to FROM-clause entry for table \"%s\"", found.tableOf(e)).
			WithDetail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.").At(at)
	}
	return s.outward(e, level), nil
}

// tableOf returns the alias of the table that a column belongs to, or "" if there is none.
func (s *scope) tableOf(column expr) string {
	for _, e := range slices.Concat(s.names.entries, s.beyond.entries) {
		if slices.ContainsFunc(e.columns, func(c nameColumn) bool { return c.e == column }) {
			return e.alias
		}
	}
	return ""
}

// noTable returns the error for a table that this scope cannot refer to.
func (s *scope) noTable(name string, at int32) error {
	for sc := s; sc != nil; sc = sc.outer {
		for _, e := range sc.names.entries {
			if e.desc != nil && e.desc.Name == name {
				return pgerror.Newf(pgerrcode.UndefinedTable, "invalid reference to FROM-clause entry for table \"%s\"", name).
					WithHint("Perhaps you meant to reference the table alias \"%s\".", e.alias).At(at)
			}
		}
		for _, e := range sc.beyond.entries {
			if e.alias == name || e.desc != nil && e.desc.Name == name {
				return pgerror.Newf(pgerrcode.UndefinedTable, "invalid reference to FROM-clause entry for table \"%s\"", name).
					WithHint("There is an entry for table \"%s\", but it cannot be referenced from this part of the query.", e.alias).At(at)
			}
		}
	}
	return pgerror.Newf(pgerrcode.UndefinedTable, "missing FROM-clause entry for table \"%s\"", name).At(at)
}

// apart returns a copy of s for an item without LATERAL, which cannot refer to the other items of FROM. PostgreSQL
// applies the same rule to a condition of JOIN. For such a condition, WALLE sets the parameter lenient, and so allows
// the reference.
func (s *scope) apart(lenient bool) *scope {
	out := *s
	out.copyOf, out.names, out.beyond, out.lenient = s, namespace{}, s.names, lenient
	if s.joined {
		out.outer = s.outer.apart(lenient)
	}
	return &out
}

// search calls the function find with the names of each query level, from the inside out, until find succeeds. It
// returns how many levels out the name was found.
func (s *scope) search(find func(*namespace) (found bool, err error)) (level int, err error) {
	for _, beyond := range []bool{false, true} {
		level = 0
		for sc := s; sc != nil; sc = sc.outer {
			names := &sc.names
			if beyond {
				names = &sc.beyond
			}
			if !beyond || sc.lenient {
				if found, err := find(names); found || err != nil {
					return level, err
				}
			}
			level++
		}
	}
	return 0, nil
}

// entry finds an alias here or further out.
func (s *scope) entry(schema, alias string, at int32) (entry *rangeEntry, level int, err error) {
	level, err = s.search(func(n *namespace) (_ bool, err error) {
		entry, err = n.entry(schema, alias, at)
		return entry != nil, err
	})
	return entry, level, err
}

// table is like entry for the name [schema.]alias, but fails if there is none.
func (s *scope) table(parts []string, at int32) (entry *rangeEntry, level int, err error) {
	schema, alias := "", parts[len(parts)-1]
	if len(parts) > 1 {
		schema = parts[len(parts)-2]
	}
	if entry, level, err = s.entry(schema, alias, at); entry == nil && err == nil {
		err = s.noTable(alias, at)
	}
	return entry, level, err
}

func (s *scope) unqualified(name string, at int32, outermost *pg_query.SelectStmt) (e expr, err error) {
	level, err := s.search(func(n *namespace) (_ bool, err error) {
		if e, err = findColumn(n.columns, name, at); e == nil && err == nil {
			e, err = n.systemColumn(name, at)
		}
		return e != nil, err
	})
	if err != nil {
		return nil, err
	}
	if e != nil {
		return s.variable(e, level, at)
	}
	// The name of a relation stands for its row.
	entry, level, err := s.entry("", name, at)
	if err != nil {
		return nil, err
	}
	if entry != nil {
		return s.variable(entry.wholeRow(outermost, at), level, at)
	}
	return nil, s.noColumn(name, at)
}

// noColumn returns the error for an unknown column, with a hint that suggests a similar name.
func (s *scope) noColumn(name string, at int32) error {
	err := pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" does not exist", name)
	for sc := s; sc != nil; sc = sc.outer {
		for _, e := range sc.beyond.entries {
			if slices.ContainsFunc(e.columns, func(c nameColumn) bool { return c.name == name }) {
				return err.WithHint("There is a column named \"%s\" in table \"%s\", but it cannot be referenced from this part of the query.", name, e.alias).At(at)
			}
		}
	}
	for _, e := range s.names.entries {
		for _, c := range e.columns {
			if strings.EqualFold(c.name, name) {
				return err.WithHint("Perhaps you meant to reference the column \"%s.%s\".", e.alias, c.name).At(at)
			}
		}
	}
	return err.At(at)
}

// systemColumn finds a system column by its bare name. The name is ambiguous if several relations have the column.
func (n *namespace) systemColumn(name string, at int32) (expr, error) {
	var found []nameColumn
	for _, entry := range n.entries {
		e, err := entry.systemColumn(name, at)
		if err != nil {
			return nil, err
		}
		if e != nil {
			found = append(found, nameColumn{name: name, e: e})
		}
	}
	return findColumn(found, name, at)
}

// systemColumn returns one of PostgreSQL's system columns, such as tableoid, or nil if there is none of that name.
// Rows never change, so each system column is constant for a table, except that it is null in a row that an outer join
// has padded. There is no ctid, because rows have no physical location.
func (e *rangeEntry) systemColumn(name string, at int32) (expr, error) {
	if e.desc == nil || e.desc.Kind != relation.KindTable {
		return nil, nil
	}
	if isStream := e.desc.EntryID >= 0; isStream && (name == "xmin" || name == "cmin" || name == "cmax") {
		return nil, pgerror.Unsupported("the system column %s", name).At(at).
			WithDetail("The rows of \"%s\" do not record their transaction.", e.desc.Name).
			WithHint("Use the column entry_id, which rises in the order of the commits.")
	}
	value := newConstant(datum.Int(0), datum.XidOID)
	switch name {
	case "tableoid":
		value = newConstant(datum.Int(int64(e.desc.OID)), datum.OIDOID)
	case "xmin":
		value.value = datum.Int(2) // PostgreSQL's id for the transaction of rows that are visible to all
	case "xmax":
	case "cmin", "cmax":
		value.t = datum.CidOID
	default:
		return nil, nil
	}
	for i, c := range e.desc.Columns {
		if c.NotNull {
			e.columns[i].mark()
			there := &nullTest{arg: e.columns[i].e, not: true}
			return &caseExpr{conds: []expr{there}, results: []expr{value}, fallback: newConstant(Value{}, value.typ()), t: value.typ()}, nil
		}
	}
	return value, nil
}

// levelState collects the aggregates, window functions and set-returning functions of one query level. The plan
// computes them before the expressions that use them.
type levelState struct {
	aggs    []*aggCall
	windows []*windowCall
	sets    []*setCall
	// namedWindows are those of the WINDOW clause.
	namedWindows map[string]*pg_query.WindowDef
	windowKeys   map[*pg_query.Node]expr
	// The field after says that the expressions being analyzed are evaluated after aggregation. outerUses lists the
	// columns of this level that subqueries in such expressions refer to.
	after     bool
	outerUses []expr
	grouping  bool // there is a call of GROUPING
	// subqueries has the first subquery with each text, if the level has a GROUP BY: see noteTwin.
	subqueries map[string]*query
}

func (l *levelState) noteOuterUse(e expr) {
	if l != nil && l.after {
		l.outerUses = append(l.outerUses, e)
	}
}

func (l *levelState) countOuterUses() int {
	if l == nil {
		return 0
	}
	return len(l.outerUses)
}

// keepOuterUses returns a function that clears all outerUses that have been added to the enclosing levels since this
// call.
func (s *scope) keepOuterUses() func() {
	uses := map[*levelState]int{}
	for at := s; at != nil; at = at.outer {
		if at.level != nil {
			uses[at.level] = len(at.level.outerUses)
		}
	}
	return func() {
		for level, n := range uses {
			clear(level.outerUses[n:]) // clear instead of truncating, since subqueries refer to positions in the list
		}
	}
}

// computed is the result of an aggregate, a window function or a set-returning function:
// a column that is appended to the row before the expression is evaluated.
type computed struct {
	leaf
	slot  *int // the column's index, which is known only when the plan is built
	t     OID
	text  string
	shape []outColumn // the fields, if it is a record; nil if unknown
	// volatile says that another call with the same text may have another result.
	volatile bool
}

func (c *computed) typ() OID                     { return c.t }
func (c *computed) eval(f *frame) (Value, error) { return f.row[*c.slot], nil }
func (c *computed) String() string               { return c.text }
func (c *computed) with([]expr) expr             { return c }
