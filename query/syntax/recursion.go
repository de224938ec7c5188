package syntax

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/walle-log/walle/query/pgerror"
)

// references searches a query for references to the WITH query with a given name. It applies PostgreSQL's rule for
// recursion: a recursive query may refer to itself only once, and not in a place where additional rows could remove
// rows from the result.
type references struct {
	name    string
	count   int
	context string // describes the current place if a reference is not allowed there; otherwise ""
	err     error
}

// RefersTo says whether a query reads a relation of this unqualified name.
func RefersTo(stmt *pg_query.SelectStmt, name string) bool {
	r := references{name: name}
	r.query(stmt)
	return r.count > 0 || r.err != nil
}

// CheckRecursion checks a recursive query of the form "start UNION [ALL] step".
func CheckRecursion(stmt *pg_query.SelectStmt, name string, at int32) error {
	r := references{name: name, context: "a subquery"}
	r.with(stmt.WithClause)
	if r.err == nil && stmt.Op != pg_query.SetOperation_SETOP_UNION {
		return pgerror.Newf(pgerrcode.InvalidRecursion, "recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term", name).At(at)
	}
	r.within("its non-recursive term", func() { r.query(stmt.Larg) })
	r.context = ""
	r.query(stmt.Rarg)
	for _, c := range []struct {
		there bool
		word  string
	}{
		{stmt.SortClause != nil, "ORDER BY"}, {stmt.LimitOffset != nil, "OFFSET"}, {stmt.LimitCount != nil, "LIMIT"},
		{stmt.LockingClause != nil, "FOR UPDATE/SHARE"},
	} {
		if r.err == nil && c.there {
			r.err = pgerror.Newf(pgerrcode.FeatureNotSupported, "%s in a recursive query is not implemented", c.word).At(at)
		}
	}
	return r.err
}

func (r *references) within(context string, visit func()) {
	before := r.context
	if context != "" {
		r.context = context
	}
	visit()
	r.context = before
}

func (r *references) relation(v *pg_query.RangeVar) {
	if v.Schemaname != "" || v.Relname != r.name || r.err != nil {
		return
	}
	r.count++
	switch {
	case r.context != "":
		r.err = pgerror.Newf(pgerrcode.InvalidRecursion, "recursive reference to query \"%s\" must not appear within %s", r.name, r.context).At(v.Location)
	case r.count > 1:
		r.err = pgerror.Newf(pgerrcode.InvalidRecursion, "recursive reference to query \"%s\" must not appear more than once", r.name).At(v.Location)
	}
}

// The method with searches a WITH clause, and reports whether one of its queries shadows the name for the rest of the
// statement.
func (r *references) with(w *pg_query.WithClause) (hidden bool) {
	if w == nil {
		return false
	}
	isNamed := func(n *pg_query.Node) bool { return n.GetCommonTableExpr().GetCtename() == r.name }
	if w.Recursive && slices.ContainsFunc(w.Ctes, isNamed) {
		return true
	}
	for _, n := range w.Ctes {
		r.query(n.GetCommonTableExpr().GetCtequery().GetSelectStmt())
		if isNamed(n) {
			return true
		}
	}
	return false
}

func (r *references) query(stmt *pg_query.SelectStmt) {
	if stmt == nil || r.with(stmt.WithClause) {
		return
	}
	left, right := "", ""
	switch {
	case stmt.Op == pg_query.SetOperation_SETOP_INTERSECT && stmt.All:
		left, right = "INTERSECT", "INTERSECT"
	case stmt.Op == pg_query.SetOperation_SETOP_EXCEPT:
		right = "EXCEPT"
		if stmt.All {
			left = "EXCEPT"
		}
	}
	r.within(left, func() { r.query(stmt.Larg) })
	r.within(right, func() { r.query(stmt.Rarg) })
	for _, n := range stmt.FromClause {
		r.message(n.ProtoReflect())
	}
	if r.err == nil && slices.ContainsFunc(stmt.FromClause, r.isReadBy) {
		r.aggregates(slices.Concat(stmt.TargetList, stmt.SortClause, []*pg_query.Node{stmt.HavingClause}))
	}
	r.fields(stmt.ProtoReflect(), "with_clause", "larg", "rarg", "from_clause")
}

// isReadBy reports whether an item of FROM reads the WITH query directly, and not through a subquery.
func (r *references) isReadBy(item *pg_query.Node) bool {
	if j := item.GetJoinExpr(); j != nil {
		return r.isReadBy(j.Larg) || r.isReadBy(j.Rarg)
	}
	v := item.GetRangeVar()
	return v != nil && v.Schemaname == "" && v.Relname == r.name
}

// aggregates refuses an aggregate over the rows of a recursive reference.
func (r *references) aggregates(list []*pg_query.Node) {
	for _, n := range list {
		walkCalls(n.ProtoReflect(), func(c *pg_query.FuncCall) {
			if r.err == nil && IsAggregate(c) {
				r.err = pgerror.Newf(pgerrcode.InvalidRecursion, "aggregate functions are not allowed in a recursive query's recursive term").At(c.Location)
			}
		})
	}
}

// walkCalls visits all function calls, except those within subqueries.
func walkCalls(m protoreflect.Message, visit func(*pg_query.FuncCall)) {
	switch n := m.Interface().(type) {
	case *pg_query.SubLink:
		return
	case *pg_query.FuncCall:
		visit(n)
	}
	eachMessage(m, func(m protoreflect.Message) { walkCalls(m, visit) })
}

func (r *references) join(j *pg_query.JoinExpr) {
	left, right := "", ""
	if j.Jointype == pg_query.JoinType_JOIN_RIGHT || j.Jointype == pg_query.JoinType_JOIN_FULL {
		left = "an outer join"
	}
	if j.Jointype == pg_query.JoinType_JOIN_LEFT || j.Jointype == pg_query.JoinType_JOIN_FULL {
		right = "an outer join"
	}
	r.within(left, func() { r.message(j.Larg.ProtoReflect()) })
	r.within(right, func() { r.message(j.Rarg.ProtoReflect()) })
	r.fields(j.ProtoReflect(), "larg", "rarg")
}

// message searches any part of the tree for references.
func (r *references) message(m protoreflect.Message) {
	switch n := m.Interface().(type) {
	case *pg_query.RangeVar:
		r.relation(n)
	case *pg_query.SelectStmt:
		r.query(n)
	case *pg_query.JoinExpr:
		r.join(n)
	case *pg_query.SubLink:
		r.within("a subquery", func() { r.fields(m) })
	default:
		r.fields(m)
	}
}

func (r *references) fields(m protoreflect.Message, but ...protoreflect.Name) {
	eachMessage(m, r.message, but...)
}

// eachMessage visits the messages directly below m, except the messages in the given fields.
func eachMessage(m protoreflect.Message, visit func(protoreflect.Message), but ...protoreflect.Name) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || slices.Contains(but, f.Name()):
		case f.IsList():
			for i := range v.List().Len() {
				visit(v.List().Get(i).Message())
			}
		default:
			visit(v.Message())
		}
		return true
	})
}

// InOrderOfUse sorts the queries of WITH RECURSIVE so that each comes after the queries that it reads. Otherwise it
// keeps their order. Their names must be distinct. It calls step for each unit of its work.
func InOrderOfUse(list []*pg_query.Node, step func(int)) (sorted []*pg_query.Node, _ error) {
	places := map[string]int{}
	for i, n := range list {
		places[n.GetCommonTableExpr().Ctename] = i
	}
	const done = -1
	// The slice counts, for each query, the inputs that are not sorted yet. A sorted query gets the constant done.
	awaited := make([]int, len(list))
	readers := make([][]int, len(list))
	for i, n := range list {
		stmt := n.GetCommonTableExpr().Ctequery.GetSelectStmt()
		step(1)
		for name := range relationNames(stmt) {
			step(1)
			if read, ok := places[name]; ok && read != i && RefersTo(stmt, name) {
				awaited[i], readers[read] = awaited[i]+1, append(readers[read], i)
			}
		}
	}
	for len(sorted) < len(list) {
		step(1)
		next := slices.Index(awaited, 0)
		if next < 0 {
			first := list[slices.IndexFunc(awaited, func(n int) bool { return n != done })]
			return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "mutual recursion between WITH items is not implemented").
				At(first.GetCommonTableExpr().Location)
		}
		sorted, awaited[next] = append(sorted, list[next]), done
		for _, reader := range readers[next] {
			awaited[reader]--
		}
	}
	return sorted, nil
}

// relationNames returns the names in FROM at any depth of a query, which may be nil.
func relationNames(stmt *pg_query.SelectStmt) map[string]bool {
	names := map[string]bool{}
	hasPart(stmt.ProtoReflect(), func(part any) bool {
		if v, ok := part.(*pg_query.RangeVar); ok {
			names[v.Relname] = true
		}
		return false
	})
	return names
}
