package rowrule

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// Rules holds the computed defaults and the checks of one stream, ready to be evaluated. The rows that it works on have
// the columns of a rowcodec.Layout, so they lack entry_id, term and appended_at. One goroutine at a time uses a Rules.
type Rules struct {
	rel      relation.Desc  // the relation, with only the columns of the Layout
	defaults []*query.Exprs // one for each column; nil unless its default is computed
	random   []int          // the columns for which IsRandomUUID is true
	checks   []*query.Exprs // for each of rel.Checks
}

// Plan parses and plans the computed defaults and the checks of rel, which must be a result of Describe. The parameter
// session returns the session's planner. Plan calls it only if rel has such a default or check. cache may be nil.
func Plan(session func() *query.Planner, cache *sql.Cache, rel *relation.Desc) (*Rules, error) {
	r := &Rules{rel: relation.Desc{Schema: rel.Schema, Name: rel.Name, Columns: rel.Columns[entryColumns:], Checks: rel.Checks}}
	r.defaults, r.checks = make([]*query.Exprs, len(r.rel.Columns)), make([]*query.Exprs, len(rel.Checks))
	if len(rel.Checks) == 0 && !slices.ContainsFunc(r.rel.Columns, func(c relation.Column) bool { return c.Computed }) {
		return r, nil
	}
	planner := session().Stored()
	for i, c := range r.rel.Columns {
		if !c.Computed {
			continue
		}
		n, err := parse(cache, c.Default)
		if err == nil {
			r.defaults[i], err = planner.Default(n, query.Target{Name: c.Name, Type: c.Type, Typmod: c.Typmod()})
		}
		if err != nil {
			return nil, within(err, "DEFAULT "+c.Default)
		}
		if isRandomUUID(n) {
			r.random = append(r.random, i)
		}
	}
	for i, c := range rel.Checks {
		n, err := parse(cache, c.Condition)
		if err == nil {
			r.checks[i], err = planner.Check(n, &r.rel)
		}
		if err != nil {
			return nil, within(err, "CHECK "+c.Condition)
		}
	}
	return r, nil
}

// within adds the text of a default or check to an error, as its CONTEXT. It clears the error's position, which does
// not refer to the client's statement.
func within(err error, rule string) error {
	if told, ok := errors.AsType[*pgerror.Error](err); ok {
		told = new(*told)
		told.Position, told.Context = 0, rule
		return told
	}
	return err
}

func parse(cache *sql.Cache, text string) (_ *pg_query.Node, err error) {
	var list []sql.Statement
	if cache != nil {
		list, err = cache.Parse("SELECT " + text)
	} else {
		list, err = sql.Parse("SELECT " + text)
	}
	if err != nil {
		return nil, err
	}
	selection, ok := list[0].(*sql.Select)
	if !ok || len(selection.Stmt.GetTargetList()) != 1 {
		return nil, errNoExpression(text)
	}
	return selection.Stmt.GetTargetList()[0].GetResTarget().GetVal(), nil
}

func errNoExpression(text string) error {
	return pgerror.Newf(pgerrcode.InvalidTableDefinition, "%q is not the expression of a default or a check", text)
}

// isRandomUUID reports whether an expression is gen_random_uuid(), with no cast that could shorten it.
func isRandomUUID(n *pg_query.Node) bool {
	if cast := n.GetTypeCast(); cast != nil {
		to := cast.GetTypeName()
		keepsAll := func(name string) bool { return name == "uuid" || name == "text" || name == "varchar" }
		return len(to.GetTypmods()) == 0 && slices.ContainsFunc(syntax.Names(to.GetNames()), keepsAll) && isRandomUUID(cast.GetArg())
	}
	return slices.Contains(syntax.Names(n.GetFuncCall().GetFuncname()), "gen_random_uuid")
}

// IsRandomUUID reports whether the default of a column is a new random uuid, or its text.
func (r *Rules) IsRandomUUID(column int) bool { return slices.Contains(r.random, column) }

// Default evaluates the computed default of a column.
func (r *Rules) Default(ctx context.Context, column int) (query.Value, error) {
	values, err := r.defaults[column].Eval(ctx, nil, nil)
	if err != nil {
		return datum.Null, err
	}
	return values[0], nil
}

// Check returns an error with the name of the first check that is false for a row.
func (r *Rules) Check(ctx context.Context, codec *query.Codec, row []query.Value) error {
	for i, check := range r.checks {
		values, err := check.Eval(ctx, nil, row)
		if err != nil {
			return err
		}
		if !values[0].IsNull() && !values[0].IsTrue() {
			return r.errViolated(r.rel.Checks[i].Name, codec, row)
		}
	}
	return nil
}

func (r *Rules) errViolated(check string, codec *query.Codec, row []query.Value) error {
	const shownBytes = 64 // the limit for each value, as in PostgreSQL
	var texts []string
	for i, c := range r.rel.Columns {
		text := "null"
		if !row[i].IsNull() {
			text = codec.Text(c.Type, row[i])
		}
		if len(text) > shownBytes {
			text = datum.CutName(text, shownBytes) + "..."
		}
		if !c.Internal {
			texts = append(texts, text)
		}
	}
	err := pgerror.Newf(pgerrcode.CheckViolation, "new row for relation \"%s\" violates check constraint \"%s\"", r.rel.Name, check)
	err.Schema, err.Table, err.Constraint = r.rel.Schema, r.rel.Name, check
	return err.WithDetail("Failing row contains (%s).", strings.Join(texts, ", "))
}
