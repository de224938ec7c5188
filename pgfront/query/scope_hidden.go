package query

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/query/syntax"
)

// A query that was written for PostgreSQL does not know the hidden columns of a table, and may use their names:
//
//	SELECT FROM unnest($1) term WHERE EXISTS (SELECT FROM notes WHERE body ~ term)
//
// A query that was written for WALLE may mean the hidden column in the same place:
//
//	SELECT version, (SELECT version FROM carts WHERE cart = d.cart LIMIT 1) FROM documents d
//
// Either choice would give one of them a wrong result, so such a name is ambiguous.

// isUndeclared reports whether PostgreSQL would not have the column.
func (c nameColumn) isUndeclared() bool { return c.hidden || c.exposed }

// has reports whether a name stands for something here that PostgreSQL would find too.
func (n *namespace) has(name string) bool {
	return slices.ContainsFunc(n.columns, func(c nameColumn) bool { return (c.name == name || c.synonym == name) && !c.isUndeclared() }) ||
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

// checkCapture returns an error if a bare name finds a hidden column, and may be meant for something that this covers.
func (a *analyzer) checkCapture(name string, s *scope, at int32) error {
	for s != nil && !s.names.findsHidden(name) {
		if slices.ContainsFunc(s.names.columns, func(c nameColumn) bool { return c.name == name }) {
			return nil
		}
		s = s.outer
	}
	covers := false
	for around := s; around != nil; around = around.outer {
		covers = covers || around.names.has(name)
	}
	if !covers || !a.isUsersName(name) || syntax.MeansInnerColumn(s.statement(), name) {
		return nil
	}
	return pgerror.Newf(pgerrcode.AmbiguousColumn, "column reference \"%s\" is ambiguous", name).At(at).
		WithDetail("It could refer to the hidden column of a table, or to something else that the query calls \"%s\".", name).
		WithHint("Qualify it with the alias of its table or function, or choose another name.")
}

// isUsersName reports whether the statement or one of its relations has given a name to something. Otherwise all columns
// of that name are WALLE's, such as the entry_id of an outer stream, and the innermost is meant as usual.
func (a *analyzer) isUsersName(name string) bool {
	declares := func(rel relation.Relation) bool {
		d := rel.Desc()
		i := slices.IndexFunc(d.Columns, func(c relation.Column) bool { return c.Name == name })
		return d.Name == name || (d.IsDeclared(i) && (d.Key == nil || i != d.Key.Version))
	}
	return slices.ContainsFunc(a.reads, declares) || syntax.Introduces(a.outermost, name)
}
