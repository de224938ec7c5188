package query

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// A query that was written for PostgreSQL does not know the hidden columns of a table, and may use their names:
//
//	SELECT FROM unnest($1) term WHERE EXISTS (SELECT FROM notes WHERE body ~ term)
//
// A query that was written for WALLE may mean the hidden column in the same place:
//
//	SELECT (SELECT term FROM notes WHERE body = w.term) FROM unnest($1) w (term)
//
// Either choice would give one of the two queries a wrong result, so such a name is ambiguous.

// isUndeclared reports whether PostgreSQL would not have the column.
func (c nameColumn) isUndeclared() bool { return c.hidden || c.exposed }

// has reports whether the namespace has a column or alias of this name that PostgreSQL would have too.
func (n *namespace) has(name string) bool {
	return slices.ContainsFunc(n.columns, func(c nameColumn) bool { return c.name == name && !c.isUndeclared() }) ||
		slices.ContainsFunc(n.entries, func(e *rangeEntry) bool { return e.alias == name })
}

// findsHidden reports whether a bare name stands for a hidden column here.
func (n *namespace) findsHidden(name string) (found bool) {
	for _, c := range n.columns {
		if c.name == name {
			if !c.isUndeclared() {
				return false
			}
			found = true
		}
	}
	return found
}

// preferDeclared returns the columns among which a name is looked up. A declared column takes precedence over a hidden
// column with the same name.
func preferDeclared(list []nameColumn, name string) []nameColumn {
	isHidden := func(c nameColumn) bool { return c.name == name && c.isUndeclared() }
	if !slices.ContainsFunc(list, isHidden) || (&namespace{columns: list}).findsHidden(name) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), isHidden)
}

// coveredColumn resolves a bare name that matches both a hidden column and something that the user has declared. It
// returns the declared column if that takes precedence, and nil if the usual rules apply.
func (a *analyzer) coveredColumn(name string, s *scope, at int32) (expr, error) {
	isNamed := func(c nameColumn) bool { return c.name == name }
	inner := s
	for !slices.ContainsFunc(inner.names.columns, isNamed) {
		if inner = inner.outer; inner == nil {
			return nil, nil
		}
	}
	i := slices.IndexFunc(inner.names.columns, func(c nameColumn) bool { return isNamed(c) && c.isUndeclared() })
	covers := false
	for around := inner; i >= 0 && around != nil; around = around.outer {
		covers = covers || around.names.has(name)
	}
	switch {
	case !covers:
	// The key is unique, so the version is always 1, and other clients do not see that column.
	case name == "version" && inner.names.columns[i].uniqueIn != 0:
		return s.declaredColumn(name, at)
	case !a.isUsersName(name):
	case !inner.names.findsHidden(name): // both columns are in the same FROM, so the name cannot mean the hidden one
		return s.declaredColumn(name, at)
	case !syntax.MeansInnerColumn(inner.statement(), name):
		return nil, errCovered(name, at)
	}
	return nil, nil
}

// declaredColumn finds a column as if tables had no hidden ones; nil if there is none.
func (s *scope) declaredColumn(name string, at int32) (e expr, err error) {
	level, err := s.search(func(n *namespace) (_ bool, err error) {
		e, err = findColumn(slices.DeleteFunc(slices.Clone(n.columns), nameColumn.isUndeclared), name, at)
		return e != nil, err
	})
	if e == nil {
		return nil, err
	}
	return s.variable(e, level, at)
}

func errCovered(name string, at int32) error {
	return pgerror.Newf(pgerrcode.AmbiguousColumn, "column reference \"%s\" is ambiguous", name).At(at).
		WithDetail("It could refer to the hidden column of a table, or to something else that the query calls \"%s\".", name).
		WithHint("Qualify it with the alias of its table or function, or choose another name.")
}

// isUsersName reports whether the statement itself introduces the name, or reads a relation of that name. If it does
// neither, the name means the innermost column, as usual. That is safe, because the names can then clash in only two
// ways: the outer column is an id column of a stream, or the inner column is the version of a table with the option
// key. A program written for PostgreSQL has neither.
func (a *analyzer) isUsersName(name string) bool {
	isNamed := func(rel relation.Relation) bool { return rel.Desc().Name == name }
	return slices.ContainsFunc(a.reads, isNamed) || syntax.Introduces(a.outermost, name)
}
