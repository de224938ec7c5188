package query

import (
	"cmp"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// A rule is a computed default or a check. It is stored as text, and planned by each session that appends.

const (
	clauseDefault clause = "DEFAULT expressions"
	clauseCheck   clause = "check constraints"
)

// Stored returns a new planner for the same session that reads literals as NewIndexPlanner does.
func (p *Planner) Stored() *Planner {
	stored := NewPlanner(p.a.env)
	stored.a.codec = NewIndexPlanner(p.a.env.Memory).a.codec
	return stored
}

// Default plans the default of a column. The default is evaluated with the rights of the role that appends, so it must
// have no side effects.
func (p *Planner) Default(n *pg_query.Node, column Target) (_ *Exprs, err error) {
	defer pgerror.Recover(&err)
	e, err := p.rule(n, &scope{clause: clauseDefault, level: &levelState{}})
	if err != nil {
		return nil, err
	}
	if e, err = p.a.assign(e, column, syntax.Location(n)); err != nil {
		return nil, err
	}
	planned := &Exprs{env: p.a.env, exprs: []expr{e}}
	if planned.HasEffects() {
		return nil, pgerror.Unsupported("a DEFAULT with side effects").WithHint("Give the value in each INSERT.")
	}
	return planned, nil
}

// Check plans an immutable condition on a row of rel.
func (p *Planner) Check(n *pg_query.Node, rel *relation.Desc) (_ *Exprs, err error) {
	defer pgerror.Recover(&err)
	e, err := p.rule(n, &scope{clause: clauseCheck, level: &levelState{}, width: len(rel.Columns), names: relationNames(rel, rel.Name, nil)})
	if err != nil {
		return nil, err
	}
	if e, err = p.a.coerceToBool(e, "CHECK", syntax.Location(n)); err != nil {
		return nil, err
	}
	if contains(e, isMutable) {
		return nil, pgerror.Newf(pgerrcode.InvalidObjectDefinition, "functions in check constraint must be marked IMMUTABLE").
			WithDetail("The result may depend on the time, or on the settings of a session.").
			WithHint("Compare values of the same type. For the current time, add a column with DEFAULT now(), and compare with that.")
	}
	return &Exprs{env: p.a.env, exprs: []expr{e}}, nil
}

func (p *Planner) rule(n *pg_query.Node, s *scope) (expr, error) {
	e, err := p.a.expr(n, s)
	switch {
	case err != nil:
		return nil, err
	case len(p.a.subqueries) > 0 || hasSubquery(e):
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot use subquery in %s", s.clause).
			WithHint("Use INSERT … SELECT to look at other rows.")
	}
	return e, nil
}

// isMutable reports whether one part of an expression may have different values for the same operands.
func isMutable(e expr) bool {
	switch e := e.(type) {
	case *distinctTest:
		return contains(e.equal, isMutable)
	case *quantified:
		return contains(e.compare, isMutable)
	case *arrayCast:
		return contains(e.elem, isMutable)
	case *textCast:
		return !slices.Contains(printedAlike, e.arg.typ()) || datum.IsMoment(e.t) || hasNames(e.t)
	}
	c := callOf(e)
	return c != nil && (!c.immutable || c.usesSession)
}

// Same reports whether two lists of expressions are identical.
func (e *Exprs) Same(other *Exprs) bool { return joinStrings(e.exprs) == joinStrings(other.exprs) }

// UsesTimeZone reports whether the expressions compute with a time in the session's zone.
func (e *Exprs) UsesTimeZone() bool {
	hasZone := func(e expr) bool { return cmp.Or(datum.ElemType(e.typ()), e.typ()) == datum.TimestamptzOID }
	usesZone := func(e expr) bool { return isMutable(e) && (hasZone(e) || slices.ContainsFunc(e.inputs(), hasZone)) }
	return slices.ContainsFunc(e.exprs, func(e expr) bool { return contains(e, usesZone) })
}
