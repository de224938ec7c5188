package query

import (
	"maps"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// The method with analyzes a WITH clause, and adds its queries to the scope s.
func (a *analyzer) with(w *pg_query.WithClause, s *scope) error {
	if w == nil {
		return nil
	}
	seen := map[string]bool{}
	for _, n := range w.Ctes {
		def := n.GetCommonTableExpr()
		if seen[def.Ctename] {
			return pgerror.Newf(pgerrcode.DuplicateAlias, "WITH query name \"%s\" specified more than once", def.Ctename).At(def.Location)
		}
		seen[def.Ctename] = true
	}
	list := w.Ctes
	if w.Recursive {
		var err error
		if list, err = syntax.InOrderOfUse(list, a.work.step); err != nil {
			return err
		}
	}
	for _, n := range list {
		def := n.GetCommonTableExpr()
		if def.SearchClause != nil || def.CycleClause != nil {
			return pgerror.Unsupported("SEARCH and CYCLE").At(def.Location)
		}
		stmt := def.Ctequery.GetSelectStmt()
		if stmt == nil {
			return pgerror.Unsupported("data-modifying WITH").At(def.Location)
		}
		c, volatile := &cte{name: def.Ctename, uses: new(0)}, a.volatile
		c.materialized = def.Ctematerialized == pg_query.CTEMaterialize_CTEMaterializeAlways
		c.notMaterialized = def.Ctematerialized == pg_query.CTEMaterialize_CTEMaterializeNever
		depth := a.work.measure()
		if w.Recursive && syntax.RefersTo(stmt, def.Ctename) {
			if err := a.recursiveCTE(c, def, stmt, s); err != nil {
				return err
			}
		} else {
			before := len(a.steps)
			q, err := a.queryWith(stmt, s.outer, s.ctes)
			if err != nil {
				return err
			}
			c.q, c.columns, c.steps = q, q.columns, slices.Clone(a.steps[before:])
			s.usesOuter = s.usesOuter || q.correlated
		}
		if err := c.rename(def); err != nil {
			return err
		}
		c.volatile, c.depth = a.volatile > volatile, depth()
		s.ctes[c.name] = c
	}
	return nil
}

// rename applies the column list of WITH name (a, b) AS.
func (c *cte) rename(def *pg_query.CommonTableExpr) error {
	names := syntax.Names(def.Aliascolnames)
	if len(names) > len(c.columns) {
		return pgerror.Newf(pgerrcode.InvalidColumnReference, "WITH query \"%s\" has %d columns available but %d columns specified",
			c.name, len(c.columns), len(names)).At(def.Location)
	}
	c.columns = append([]outColumn(nil), c.columns...)
	for i := range c.columns {
		c.columns[i].literal = nil
	}
	for n, i := range aliasedColumns(c.columns, len(names))[:len(names)] {
		c.columns[i].name, c.columns[i].exposure = names[n], exposure{}
	}
	return nil
}

// recursiveCTE analyzes start UNION [ALL] step, where step refers to the query itself.
func (a *analyzer) recursiveCTE(c *cte, def *pg_query.CommonTableExpr, stmt *pg_query.SelectStmt, s *scope) error {
	if err := syntax.CheckRecursion(stmt, c.name, def.Location); err != nil {
		return err
	}
	a.work.step(len(s.ctes))
	around := &scope{outer: s.outer, ctes: maps.Clone(s.ctes)}
	if err := a.with(stmt.WithClause, around); err != nil {
		return err
	}
	before := len(a.steps)
	start, err := a.queryWith(stmt.Larg, s.outer, around.ctes)
	if err != nil {
		return err
	}
	if !stmt.All && slices.ContainsFunc(start.columns, outColumn.separatesRows) {
		start.dropIDs()
	}
	c.columns, c.recursive = start.columns, &recursion{types: columnTypes(start.columns)}
	if err := c.rename(def); err != nil {
		return err
	}
	around.ctes[c.name] = c
	step, err := a.queryWith(stmt.Rarg, s.outer, around.ctes)
	if err != nil {
		return err
	}
	step.fit(len(start.columns))
	if len(step.columns) != len(start.columns) {
		return pgerror.Newf(pgerrcode.SyntaxError, "each UNION query must have the same number of columns")
	}
	exprs := make([]expr, len(step.columns))
	for i, col := range step.columns {
		e, err := a.coerceType(step.outExpr(i), start.columns[i].t, -1, overload.ImplicitCast, 0)
		if err != nil {
			return err
		}
		first := start.columns[i]
		overall, _ := overload.CommonType([]OID{first.t, col.t}, "", 0) // 0 if there is none
		if e == nil || overall != first.t || first.typmod >= 0 && first.typmod != col.typmod {
			return pgerror.Newf(pgerrcode.DatatypeMismatch, "recursive query \"%s\" column %d has type %s in non-recursive term but type %s overall",
				c.name, i+1, datum.FormatType(first.t, first.typmod), datum.TypeName(overall)).
				WithHint("Cast the output of the non-recursive term to the correct type.")
		}
		exprs[i] = e
	}
	node := &recursiveNode{start: start.plan, step: projected(step.plan, exprs), all: stmt.All, of: c.recursive}
	c.q = &query{plan: withRedrawn(node, stmt.WithClause, around), columns: start.columns, correlated: start.correlated || step.correlated}
	own := c.recursive
	c.recursive = nil
	a.steps = slices.DeleteFunc(a.steps, func(r *recursion) bool { return r == own })
	c.steps = slices.Clone(a.steps[before:])
	s.usesOuter = s.usesOuter || c.q.correlated || around.usesOuter
	return nil
}
