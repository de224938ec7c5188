package query

import (
	"cmp"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// source is an analyzed item of FROM.
type source struct {
	plan    planNode
	names   namespace
	width   int
	lateral bool // the item reads the row of the items to its left
}

// from analyzes the whole FROM clause into s, and returns its plan.
func (a *analyzer) from(stmt *pg_query.SelectStmt, s *scope) (planNode, error) {
	if len(stmt.FromClause) == 0 {
		return resultNode{}, nil
	}
	var p planNode
	for _, item := range stmt.FromClause {
		siblings := &scope{outer: s.outer, ctes: s.ctes, names: s.names, width: s.width, lateral: true, partOf: stmt}
		src, err := a.fromItem(item, siblings)
		if err != nil {
			return nil, err
		}
		if err := checkAliases(s.names, src.names); err != nil {
			return nil, err
		}
		s.usesOuter = s.usesOuter || siblings.usesOuter
		if p == nil {
			p = src.plan
		} else {
			j := &joinNode{kind: innerJoin, left: p, right: src.plan, leftWidth: s.width, rightWidth: src.width, lateral: src.lateral,
				leftFollows: follows(p), rightFollows: follows(src.plan), lateralReads: siblings.innerReads}
			j.setConds(nil)
			p = j
		}
		s.names.add(src.names.shift(s.width))
		s.width += src.width
		a.work.build(s.width + len(s.names.entries)) // each join has a row of its own
	}
	return p, nil
}

func checkAliases(have, more namespace) error {
	for _, e := range more.entries {
		for _, h := range have.entries {
			if h.alias == e.alias && e.alias != "" && (h.schema == e.schema || h.desc == nil || e.desc == nil) {
				return pgerror.Newf(pgerrcode.DuplicateAlias, "table name \"%s\" specified more than once", e.alias)
			}
		}
	}
	return nil
}

// fromItem analyzes one item of FROM. The parameter siblings is the scope around the item. That scope holds the items
// to the left, which only LATERAL items can see, and its outer scopes are the enclosing queries.
//
// At run time, each scope has a frame, which holds its current row. The plan of a lateral item must be opened with the
// frame of siblings. Any other plan must be opened with the frame one level further out.
func (a *analyzer) fromItem(n *pg_query.Node, siblings *scope) (*source, error) {
	a.work.enter()
	defer a.work.leave()
	var src *source
	var err error
	switch n := n.Node.(type) {
	case *pg_query.Node_RangeVar:
		return a.rangeVar(n.RangeVar, siblings)
	case *pg_query.Node_RangeSubselect:
		src, err = a.rangeSubselect(n.RangeSubselect, siblings)
	case *pg_query.Node_RangeFunction:
		src, err = a.rangeFunction(n.RangeFunction, siblings)
	case *pg_query.Node_JoinExpr:
		src, err = a.join(n.JoinExpr, siblings)
	case *pg_query.Node_RangeTableSample:
		return a.tableSample(n.RangeTableSample, siblings)
	default:
		return nil, pgerror.Unsupported("FROM item %T", n)
	}
	if err != nil {
		return nil, err
	}
	if !src.lateral {
		src.plan = &frameNode{input: src.plan}
	}
	return src, nil
}

// rangeVar reads a relation or a WITH query.
func (a *analyzer) rangeVar(v *pg_query.RangeVar, s *scope) (*source, error) {
	if v.Catalogname != "" && a.env.Session != nil && v.Catalogname != a.env.Session.Database() {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "cross-database references are not implemented: \"%s.%s.%s\"",
			v.Catalogname, v.Schemaname, v.Relname).At(v.Location)
	}
	if v.Schemaname == "" {
		if src, err := a.cteRef(v, s); src != nil || err != nil {
			return src, err
		}
	}
	rel, err := a.relation(v.Schemaname, v.Relname, v.Location)
	if err != nil {
		return nil, err
	}
	a.tables = append(a.tables, rel)
	a.work.build(len(rel.Desc().Columns))
	scan := newScan(rel)
	names := relationNames(rel.Desc(), cmp.Or(v.Alias.GetAliasname(), v.Relname), scan.used)
	if a.keepsIDs {
		names.unmarkIDs()
	}
	if v.Alias != nil {
		names.entries[0].schema = ""
	}
	return &source{plan: scan, names: names, width: len(rel.Desc().Columns)}, names.rename(v.Alias, v.Location)
}

// relationNames returns the names that a relation makes visible. If used is not nil, each column that is looked up is
// marked in it.
func relationNames(desc *relation.Desc, alias string, used []bool) namespace {
	return entryNames(desc, alias, used, desc.Hidden)
}

// entryNames is like relationNames, but the caller chooses the number of hidden columns. Functions that follow a log
// use it to show the entries' ids, which a table normally hides.
func entryNames(desc *relation.Desc, alias string, used []bool, hidden int) namespace {
	entry := &rangeEntry{schema: desc.Schema, alias: alias, desc: desc}
	for i, c := range desc.Columns {
		col := nameColumn{name: c.Name, e: &column{index: i, t: c.Type, typmod: c.Typmod(), name: alias + "." + c.Name}}
		col.hidden = i < min(hidden, desc.Unlisted()) || c.Internal
		if i < hidden && !col.hidden {
			col.exposure = exposureIn(desc)
		}
		if used != nil {
			col.used = &used[i]
		}
		entry.columns = append(entry.columns, col)
	}
	return namespace{columns: slices.Clone(entry.columns), entries: []*rangeEntry{entry}}
}

// rename applies the column names of an alias, which may be nil, to a namespace with one entry.
func (n namespace) rename(as *pg_query.Alias, at int32) error {
	if as == nil {
		return nil
	}
	table, list := as.Aliasname, syntax.Names(as.Colnames)
	ofEntry, bare := shown(n.entries[0].columns), shown(n.columns)
	if len(list) > len(ofEntry) {
		return pgerror.Newf(pgerrcode.InvalidColumnReference, "table \"%s\" has %d columns available but %d columns specified",
			table, len(ofEntry), len(list)).At(at)
	}
	places := aliasedColumns(ofEntry, len(list))
	for n, name := range list {
		i := places[n]
		ofEntry[i].rename(table, name)
		if i < len(bare) {
			bare[i].rename(table, name)
		}
	}
	return nil
}

// cteRef finds a WITH query of this name.
func (a *analyzer) cteRef(v *pg_query.RangeVar, s *scope) (*source, error) {
	levels := 0
	for sc := s; sc != nil; sc = sc.outer {
		if c := sc.ctes[v.Relname]; c != nil {
			return a.readCTE(c, v, s, levels)
		}
		levels++
	}
	return nil, nil
}

func (a *analyzer) readCTE(c *cte, v *pg_query.RangeVar, s *scope, levels int) (*source, error) {
	src := &source{names: queryNames(cmp.Or(v.Alias.GetAliasname(), c.name), c.columns), width: len(c.columns)}
	if err := src.names.rename(v.Alias, v.Location); err != nil {
		return nil, err
	}
	// A query that reads a WITH query depends on the same outer rows as that WITH query. So mark each scope between s and
	// home, the scope that defines the WITH query, as using an outer row. Mark home too if the WITH query is correlated,
	// because the reader may be another WITH query of that scope.
	home := s
	for range levels {
		if c.varies() {
			home.useOuter()
		}
		home = home.outer
	}
	if c.recursive == nil && c.q.correlated {
		home.useOuter()
	}
	a.work.reach(c.depth)
	a.work.build(len(c.steps))
	a.steps = append(a.steps, c.steps...)
	if c.recursive != nil {
		a.steps = append(a.steps, c.recursive)
		src.plan = &workTableNode{of: c.recursive}
		return src, nil
	}
	*c.uses++
	if c.volatile {
		a.volatile++ // a WITH query that reads this one is volatile too
	}
	// The rows of a WITH query with several uses are computed once and shared. A volatile WITH query must run only once,
	// so count an extra use if it may be opened repeatedly. A lateral join is no such reason if the WITH query has a
	// tail(), since the shared rows of a tail would be kept forever.
	if c.volatile && s.mayRepeat(!follows(c.q.plan)) {
		*c.uses++
	}
	// The item is opened with the frame around the scope of its siblings, which is one level out from s.
	src.plan = &cteNode{cte: c, levels: levels}
	return src, nil
}

// mayRepeat reports whether an item of FROM may be opened more than once. That happens inside an expression or a
// recursion. If lateral is true, being opened for each row of the items to the left counts as well.
func (s *scope) mayRepeat(lateral bool) bool {
	for _, c := range s.ctes {
		if c.recursive != nil {
			return true
		}
	}
	return s.outer != nil && (!s.outer.lateral || (lateral && len(s.outer.names.entries) > 0) || s.outer.mayRepeat(lateral))
}

// queryNames returns the names that a subquery in FROM makes visible.
func queryNames(alias string, columns []outColumn) namespace {
	entry := &rangeEntry{alias: alias}
	for i, c := range columns {
		entry.columns = append(entry.columns, nameColumn{name: c.name, exposure: c.exposure,
			e: &column{index: i, t: c.t, typmod: c.typmod, name: qualified(alias, c.name), shape: c.shape}})
	}
	return namespace{columns: slices.Clone(entry.columns), entries: []*rangeEntry{entry}}
}

func qualified(alias, name string) string {
	if alias == "" {
		return name
	}
	return alias + "." + name
}

func (a *analyzer) rangeSubselect(r *pg_query.RangeSubselect, siblings *scope) (*source, error) {
	around := siblings
	if !r.Lateral {
		around = siblings.apart(false)
	}
	q, err := a.query(r.Subquery.GetSelectStmt(), around)
	if err != nil {
		return nil, err
	}
	names := queryNames(r.Alias.GetAliasname(), q.columns)
	return &source{plan: q.plan, names: names, width: len(q.columns), lateral: around.referenced}, names.rename(r.Alias, 0)
}

// join analyzes JOIN … ON, USING, NATURAL and CROSS JOIN.
func (a *analyzer) join(j *pg_query.JoinExpr, siblings *scope) (*source, error) {
	// The join opens both of its sides, so each side gets a scope of its own. The join's outer frame belongs to the
	// scope in the parameter siblings.
	left, err := a.fromItem(j.Larg, &scope{outer: siblings, lateral: true, joined: true})
	if err != nil {
		return nil, err
	}
	kind, ok := map[pg_query.JoinType]joinKind{
		pg_query.JoinType_JOIN_INNER: innerJoin, pg_query.JoinType_JOIN_LEFT: leftJoin,
		pg_query.JoinType_JOIN_RIGHT: rightJoin, pg_query.JoinType_JOIN_FULL: fullJoin,
	}[j.Jointype]
	if !ok {
		return nil, pgerror.Unsupported("join of kind %s", j.Jointype)
	}
	inner := &scope{outer: siblings, names: left.names, width: left.width, lateral: true, joined: true, padded: kind == rightJoin || kind == fullJoin}
	right, err := a.fromItem(j.Rarg, inner)
	if err != nil {
		return nil, err
	}
	if err := checkAliases(left.names, right.names); err != nil {
		return nil, err
	}
	if kind == rightJoin || kind == fullJoin {
		left.addWitness(siblings.statement())
	}
	if kind == leftJoin || kind == fullJoin {
		right.addWitness(siblings.statement())
	}
	node := &joinNode{kind: kind, left: left.plan, right: right.plan, leftWidth: left.width, rightWidth: right.width, lateral: right.lateral,
		leftFollows: follows(left.plan), rightFollows: follows(right.plan), lateralReads: inner.innerReads}
	on := &scope{outer: siblings.apart(true), clause: clauseOn, width: left.width + right.width}
	a.work.build(on.width)
	on.names.add(left.names)
	on.names.add(right.names.shift(left.width))
	conds, err := a.joinConditions(j, left, right, kind, on)
	if err != nil {
		return nil, err
	}
	on.names.pad(len(left.names.entries), len(right.names.entries), kind)
	src := &source{plan: a.joinPlan(node, conds), names: on.names, width: on.width, lateral: siblings.referenced}
	if j.Alias != nil {
		src.names.entries = []*rangeEntry{{alias: j.Alias.Aliasname, columns: slices.Clone(src.names.columns)}}
	}
	return src, src.names.rename(j.Alias, 0)
}

// joinPlan attaches the conditions of ON to a join. An inner join pushes them down into both sides. An outer join
// pushes a condition down only if it reads nothing but the nullable side. That is safe because a row of that side
// which fails the condition cannot match anything.
func (a *analyzer) joinPlan(n *joinNode, conds []expr) planNode {
	if n.kind == innerJoin {
		return a.push(n, conds)
	}
	var left, right, both []expr
	for i, c := range slices.Concat(conds, a.implied(conds, n.equalities(conds, 0))) {
		switch {
		case isVolatile(c) || hasSubquery(c):
			both = append(both, c)
		case n.kind == leftJoin && n.onRight(c) && !n.lateral:
			right = append(right, rebase(c, -n.leftWidth))
		case n.kind == rightJoin && n.onLeft(c):
			left = append(left, c)
		case i < len(conds): // only the written conditions: the join need not check implied ones
			both = append(both, c)
		}
	}
	n.left, n.right = a.push(n.left, left), a.push(n.right, right)
	n.setConds(both)
	return n
}

// joinConditions analyzes the condition of ON. For USING, it builds an equality for each named column, and merges the
// column's two occurrences into one.
func (a *analyzer) joinConditions(j *pg_query.JoinExpr, left, right *source, kind joinKind, on *scope) ([]expr, error) {
	using := syntax.Names(j.UsingClause)
	if j.IsNatural {
		using = a.commonNames(left.names, right.names)
	}
	if j.Quals != nil {
		e, err := a.condition(j.Quals, on, "JOIN/ON")
		return conjuncts(e), err
	}
	var conds []expr
	var merged []nameColumn
	shifted := right.names.shift(left.width)
	for _, name := range using {
		a.work.step(1)
		l, err := usingColumn(left.names, name, "left")
		if err != nil {
			return nil, err
		}
		r, err := usingColumn(shifted, name, "right")
		if err != nil {
			return nil, err
		}
		e, err := a.mergedColumn(l, r, kind)
		if err != nil {
			return nil, err
		}
		cond, err := a.binary("=", l, r, 0)
		if err != nil {
			return nil, err
		}
		conds, merged = append(conds, cond), append(merged, nameColumn{name: name, e: e})
		isMerged := func(c nameColumn) bool { return c.name == name }
		on.names.columns = slices.DeleteFunc(on.names.columns, isMerged)
	}
	on.names.columns = slices.Concat(merged, on.names.columns)
	if j.JoinUsingAlias != nil {
		alias := namespace{entries: []*rangeEntry{{alias: j.JoinUsingAlias.Aliasname, columns: merged}}}
		if err := checkAliases(on.names, alias); err != nil {
			return nil, err
		}
		on.names.add(alias)
	}
	return conds, nil
}

func (a *analyzer) commonNames(left, right namespace) []string {
	var names []string
	for _, l := range shown(left.columns) {
		a.work.step(1)
		if !l.exposed && slices.ContainsFunc(right.columns, func(r nameColumn) bool { return r.name == l.name && !r.hidden && !r.exposed }) {
			names = append(names, l.name)
		}
	}
	return names
}

func usingColumn(names namespace, name, side string) (expr, error) {
	found, err := findColumn(names.columns, name, 0)
	if err != nil {
		return nil, pgerror.Newf(pgerrcode.AmbiguousColumn, "common column name \"%s\" appears more than once in %s table", name, side)
	}
	if found == nil {
		return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" specified in USING clause does not exist in %s table", name, side)
	}
	return found, nil
}

// mergedColumn returns the single column into which USING merges the columns of the left and the right side.
func (a *analyzer) mergedColumn(l, r expr, kind joinKind) (expr, error) {
	list, t, err := a.unify([]expr{l, r}, "JOIN/USING", 0)
	if err != nil {
		return nil, err
	}
	switch kind {
	case fullJoin:
		return &coalesce{args: list, t: t}, nil
	case rightJoin:
		return list[1], nil
	}
	return list[0], nil
}
