package rowrule

import (
	"cmp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/query/syntax"
)

// DefineDefault checks an expression with the planner of its session, and returns it as the DefaultText of a column.
func DefineDefault(session *query.Planner, n *pg_query.Node, c state.Column) (string, error) {
	if name := syntax.Names(n.GetFuncCall().GetFuncname()); slices.Contains(name, "nextval") {
		return "", pgerror.Unsupported("nextval() in a DEFAULT").WithHint("Declare the column as bigserial in CREATE TABLE. " + sql.HintImport)
	}
	texts, columns, err := cut(n)
	if err != nil {
		return "", err
	}
	if columns != nil {
		return "", pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot use column reference in DEFAULT expression").
			WithHint("Give the value in each INSERT. A text needs single quotes.")
	}
	text := texts[0]
	if n.GetSqlvalueFunction() != nil { // keep CURRENT_TIMESTAMP in PostgreSQL's spelling, which tools recognize
		text = strings.ToUpper(text[1 : len(text)-1])
	}
	return text, checkStored(session, n, text, func(p *query.Planner, n *pg_query.Node) (*query.Exprs, error) {
		return p.Default(n, query.Target{Name: c.Name, Type: datum.OID(c.Type), Typmod: c.Typmod})
	})
}

// DefineCheck is like DefineDefault, but for a check. A check without a name gets a name that is free in the schema.
func DefineCheck(session *query.Planner, def sql.CheckDef, stream string, schema *state.Schema) (state.Check, error) {
	c, rel := state.Check{Name: def.Name}, relation.StreamDesc(stream, 0, rowcodec.Columns(schema)...)
	plan := func(p *query.Planner, n *pg_query.Node) (*query.Exprs, error) { return p.Check(n, rel) }
	if _, err := plan(session, def.Condition); err != nil {
		return c, err
	}
	texts, columns, err := cut(def.Condition)
	if err != nil {
		return c, err
	}
	for i, name := range columns {
		if schema.Index(name) < 0 || schema.IsSystem(name) {
			return c, pgerror.Newf(pgerrcode.InvalidColumnReference, "a check constraint cannot refer to \"%s\"", cmp.Or(name, "*")).
				WithHint("Name only declared columns. The others get their values after the check.")
		}
		c.Condition = append(c.Condition, state.Fragment{Text: texts[i], Column: entryColumns + schema.Index(name) + 1})
	}
	c.Condition = append(c.Condition, state.Fragment{Text: texts[len(columns)]})
	if c.Name == "" {
		c.Name = checkName(stream, columns, schema)
	}
	return c, checkStored(session, def.Condition, Condition(c, schema), plan)
}

func checkName(stream string, columns []string, schema *state.Schema) string {
	const suffix = "_check"
	if len(slices.Compact(columns)) == 1 {
		stream += "_" + columns[0]
	}
	return state.FreeName(datum.CutName(stream, state.NameMax-len(suffix))+suffix, func(name string) bool { return schema.CheckIndex(name) >= 0 })
}

func cut(n *pg_query.Node) (texts, columns []string, err error) {
	if sql.HasParams(n) {
		return nil, nil, pgerror.Newf(pgerrcode.UndefinedParameter, "a DEFAULT or a CHECK cannot have a parameter").WithHint("Use a literal.")
	}
	return sql.CutAtColumns(n)
}

// checkStored returns an error unless the stored text will mean the same in every session as the expression n does in
// this one.
func checkStored(
	session *query.Planner, n *pg_query.Node, text string, plan func(*query.Planner, *pg_query.Node) (*query.Exprs, error),
) error {
	stated, err := plan(session, n)
	if err != nil {
		return err
	}
	if n, err = parse(nil, text); err == nil {
		stored, err := plan(session.Stored(), n)
		if pgerror.HasCode(err, pgerrcode.QueryCanceled) || (err == nil && stored.Same(stated)) {
			return err
		}
	}
	return pgerror.Newf(pgerrcode.InvalidObjectDefinition, "the expression would not mean the same in every session").
		WithDetail("It would be stored as %s.", text).
		WithHint("Write a time in full and with its offset, as in '2027-01-31 12:00+00'. If there is none, simplify the expression.")
}

// Verify returns an error unless a schema's defaults and checks are ones that a statement could have created. The
// schema may come from a backup, or may have new column types. The schema must already have passed Schema.Check.
func Verify(session *query.Planner, stream string, schema *state.Schema) error {
	rel := Describe(stream, 0, schema)
	var texts []string
	for _, c := range rel.Columns {
		if c.Computed {
			texts = append(texts, c.Default)
		}
	}
	for _, c := range rel.Checks {
		texts = append(texts, c.Condition)
	}
	for _, text := range texts { // dumps put these texts into their statements
		if !sql.IsOperand(text) {
			return errNoExpression(text)
		}
	}
	_, err := Plan(func() *query.Planner { return session }, nil, rel)
	return err
}
