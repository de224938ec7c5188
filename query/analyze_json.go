package query

import (
	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// jsonTest analyzes IS JSON [VALUE | SCALAR | ARRAY | OBJECT] [WITH UNIQUE KEYS].
func (a *analyzer) jsonTest(t *pg_query.JsonIsPredicate, s *scope) (expr, error) {
	e, err := a.typedExpr(t.Expr, s)
	if err != nil {
		return nil, err
	}
	if typ := e.typ(); !isJSON(typ) && typ != datum.ByteaOID && datum.Category(typ) != 'S' {
		return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "cannot use type %s in IS JSON predicate", datum.TypeName(typ)).
			At(syntax.Location(t.Expr))
	}
	name, kinds := "is_json_scalar", []datum.JSONKind{datum.JSONNull, datum.JSONBool, datum.JSONNumber, datum.JSONString}
	switch t.ItemType {
	case pg_query.JsonValueType_JS_TYPE_ANY:
		name, kinds = "is_json", append(kinds, datum.JSONArray, datum.JSONObject)
	case pg_query.JsonValueType_JS_TYPE_ARRAY:
		name, kinds = "is_json_array", []datum.JSONKind{datum.JSONArray}
	case pg_query.JsonValueType_JS_TYPE_OBJECT:
		name, kinds = "is_json_object", []datum.JSONKind{datum.JSONObject}
	}
	if t.UniqueKeys {
		name += "_with_unique_keys"
	}
	return newCall(name, builtins.IsJSON(kinds, t.UniqueKeys), true, false, []expr{e}, datum.BoolOID)
}
