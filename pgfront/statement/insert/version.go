package insert

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// givenVersions describes the versions that an INSERT requires for its rows.
//
// ORMs send null for a field that the program has not set, so a null that the client has sent means DEFAULT. But a null
// that SQL has computed is refused as a mistake. For example, max(version) + 1 is null for a new key. If that null meant
// DEFAULT, two competing writers would both append without a version check.
type givenVersions struct {
	index int // the version's index among the values of a row; -1 if the statement gives no version
	// computed says for each row of VALUES whether SQL computes its version. For a query, one element stands for all rows.
	// It is nil if no version is checked.
	computed []bool
}

func planVersions(p *Plan) givenVersions {
	v := givenVersions{index: slices.Index(p.given.places, p.given.version)}
	if v.index < 0 || p.desc.Schema.IsUnique() {
		return v
	}
	for _, row := range p.stmt.Rows {
		v.computed = append(v.computed, row[v.index].Node != nil && isComputed(row[v.index].Node))
	}
	if q := p.stmt.Query; q != nil {
		relays := relaysSentRows(q)
		v.computed = []bool{slices.ContainsFunc(p.expressions(v.index), func(n *pg_query.Node) bool {
			isColumn := n == nil || withoutCasts(n).GetColumnRef() != nil
			return isComputed(n) && !(relays && isColumn)
		})}
	}
	return v
}

// checkRow returns an error if the statement's row n has a computed version that is null.
func (v *givenVersions) checkRow(desc *state.Desc, n int, row []query.Value) error {
	if v.computed == nil || !row[v.index].IsNull() || !v.computed[min(n, len(v.computed)-1)] {
		return nil
	}
	told := pgerror.Newf(pgerrcode.NotNullViolation, "null value in column \"%s\" of relation \"%s\" violates not-null constraint",
		desc.Schema.VersionName(), desc.Name)
	told.Schema, told.Table, told.Column = session.SchemaPublic, desc.Name, desc.Schema.VersionName()
	return told.WithDetail("The statement has computed null as a row's version, which would not be checked.").
		WithHint("For a key that may be new, use coalesce(max(version), 0) + 1. To take any version, leave the column out.")
}

// isComputed reports whether SQL computes the value of an expression. It is false for DEFAULT, a literal, a parameter
// and an array of those, with or without casts.
func isComputed(n *pg_query.Node) bool {
	n = withoutCasts(n)
	if array := n.GetAArrayExpr(); array != nil {
		return slices.ContainsFunc(array.GetElements(), isComputed)
	}
	return n.GetAConst() == nil && n.GetParamRef() == nil && n.GetSetToDefault() == nil
}

// relaysSentRows reports whether a query reads only rows that the client has sent, as the bulk inserts of ORMs do:
// SELECT * FROM unnest($1, $2) in Django, and SELECT p0, p1 FROM (VALUES …) in SQLAlchemy.
func relaysSentRows(q *pg_query.SelectStmt) bool {
	if len(q.GetFromClause()) != 1 {
		return false
	}
	from := q.GetFromClause()[0]
	var values []*pg_query.Node
	for _, row := range from.GetRangeSubselect().GetSubquery().GetSelectStmt().GetValuesLists() {
		values = append(values, row.GetList().GetItems()...)
	}
	for _, function := range from.GetRangeFunction().GetFunctions() {
		call := function.GetList().GetItems()[0].GetFuncCall()
		if name := call.GetFuncname(); name == nil || name[len(name)-1].GetString_().GetSval() != "unnest" {
			return false
		}
		values = append(values, call.GetArgs()...)
	}
	return values != nil && !slices.ContainsFunc(values, isComputed)
}

func errVersionNotPositive(stream string, version int64) error {
	told := pgerror.Newf(pgerrcode.InvalidParameterValue, "version %d is not positive", version).
		WithHint("Versions are numbered from 1. Leave the version out, or give null, to get the next one.")
	told.Schema, told.Table, told.Column = session.SchemaPublic, stream, state.VersionColumn
	return told
}

func errVersionNotFirst(stream string, version int64) error {
	told := pgerror.Newf(pgerrcode.InvalidParameterValue, "a unique key cannot have version %d", version).
		WithDetail("Each key of stream \"%s\" has one entry, which is version 1.", stream).
		WithHint("Leave the version out.")
	told.Schema, told.Table, told.Column = session.SchemaPublic, stream, state.VersionColumn
	return told
}
