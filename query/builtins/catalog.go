package builtins

import (
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// formatTypeOf is format_type(oid, typmod); a null modifier prints the plain name.
func formatTypeOf(_ *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	t := OID(v[0].Int())
	switch {
	case t == 0:
		return datum.String("-"), nil
	case datum.TypeInfo(t) == nil:
		return datum.String("???"), nil
	case v[1].IsNull():
		return datum.String(datum.TypeName(t)), nil
	}
	return datum.String(datum.FormatType(t, int32(v[1].Int()))), nil
}

func relationVisible(c *Call, v Value) (Value, error) {
	d := c.Catalog.RelationByOID(OID(v.Int()))
	if d == nil {
		return Value{}, nil
	}
	return datum.Bool(c.Catalog.Visible(d)), nil
}

// objectVisible makes pg_type_is_visible and the like.
func objectVisible(table, schema string) Fn1 {
	return func(c *Call, v Value) (Value, error) {
		visible, ok := c.Catalog.ObjectVisible(table, schema, OID(v.Int()))
		if !ok {
			return Value{}, nil
		}
		return datum.Bool(visible), nil
	}
}

// objectDescription is obj_description(oid [, catalog]).
func objectDescription(c *Call, v []Value) (Value, error) {
	if len(v) == 1 {
		return c.Catalog.Description("", OID(v[0].Int())), nil
	}
	if v[1].Str() == "" {
		return Value{}, nil
	}
	return c.Catalog.Description(v[1].Str(), OID(v[0].Int())), nil
}

// toReg implements to_regclass and similar functions. They return null where the cast would find no object, or more
// than one. The parameter missing is the SQLSTATE with which the cast reports that there is no such object.
func toReg(typ OID, missing string) Fn1 {
	return func(c *Call, v Value) (Value, error) {
		oid, err := c.Catalog.ObjectOID(typ, v.Str())
		if pgerror.HasCode(err, missing, pgerrcode.InvalidSchemaName, pgerrcode.AmbiguousFunction) {
			return Value{}, nil
		}
		return datum.Int(int64(oid)), err
	}
}

func textToRegclass(c *Call, v Value) (Value, error) {
	return c.Codec.ParseText(datum.RegclassOID, v.Str())
}

// typeNames is oidvectortypes.
func typeNames(_ *Call, v Value) (Value, error) {
	var list []string
	for _, t := range v.Array().Elems {
		list = append(list, datum.TypeName(OID(t.Int())))
	}
	return datum.String(strings.Join(list, ", ")), nil
}

// sizePretty is pg_size_pretty(bigint).
func sizePretty(_ *Call, v Value) (Value, error) { return prettySize(apd.NewBigInt(v.Int())), nil }

// sizePrettyNumeric implements pg_size_pretty(numeric), which queries usually apply to a sum of sizes.
func sizePrettyNumeric(_ *Call, v Value) (Value, error) {
	d := v.Numeric()
	switch {
	case d.Form != apd.Finite:
		return datum.String(datum.FormatNumeric(d) + " PB"), nil
	case new(apd.Decimal).Abs(d).Cmp(apd.New(10240, 0)) < 0:
		return datum.String(datum.FormatNumeric(d) + " bytes"), nil
	}
	whole := datum.TruncNumeric(d, 0)
	if whole.Negative {
		whole.Coeff.Neg(&whole.Coeff)
	}
	return prettySize(&whole.Coeff), nil
}

// prettySize formats a size in bytes. For the larger units it computes in half units, so that it can round the result.
func prettySize(n *apd.BigInt) Value {
	abs := new(apd.BigInt).Abs(n)
	units, unit := []string{"bytes", "kB", "MB", "GB", "TB", "PB"}, 0
	for limit, bits := int64(10240), uint(9); unit < len(units)-1 && abs.Cmp(apd.NewBigInt(limit)) >= 0; unit++ {
		abs.Rsh(abs, bits)
		limit, bits = 2*10240-1, 10
	}
	if unit > 0 {
		abs.Rsh(abs.Add(abs, apd.NewBigInt(1)), 1)
	}
	if n.Sign() < 0 {
		abs.Neg(abs)
	}
	return datum.String(abs.String() + " " + units[unit])
}

func nothing(*Call, []Value) (Value, error) { return Value{}, nil }

func catalogFunctions() map[string]any {
	cat := pgdata.Load()
	// WALLE has no vacuum, so rows have no age.
	noAge := Fn1(func(*Call, Value) (Value, error) { return datum.Int(0), nil })
	m := map[string]any{
		"format_type": FnN(formatTypeOf), "pg_table_is_visible": Fn1(relationVisible),
		"pg_statistics_obj_is_visible": Fn1(func(*Call, Value) (Value, error) { return Value{}, nil }), // there are none
		"pg_indexam_has_property":      Fn2(amHasProperty), "pg_index_has_property": Fn2(indexHasProperty),
		"pg_index_column_has_property": Fn3(indexColumnHasProperty),
		"obj_description(oid,name)":    FnN(objectDescription), "obj_description(oid)": FnN(objectDescription),
		"col_description(oid,int4)": Fn2(func(c *Call, table, attnum Value) (Value, error) {
			return c.Catalog.ColumnDescription(OID(table.Int()), int(attnum.Int())), nil
		}),
		"pg_describe_object": Fn3(func(c *Call, catalog, object, column Value) (Value, error) {
			return c.Catalog.DescribeObject(datum.OID(catalog.Int()), datum.OID(object.Int()), int(column.Int()))
		}),
		"pg_get_userbyid": Fn1(userByID), "acldefault_sql": Fn2(aclDefault),
		"to_regclass": toReg(datum.RegclassOID, pgerrcode.UndefinedTable), "to_regnamespace": toReg(datum.RegnamespaceOID, pgerrcode.InvalidSchemaName),
		"to_regtype": toReg(datum.RegtypeOID, pgerrcode.UndefinedObject), "to_regrole": toReg(datum.RegroleOID, pgerrcode.UndefinedObject),
		"to_regcollation": toReg(datum.RegcollationOID, pgerrcode.UndefinedObject),
		"to_regproc":      toReg(datum.RegprocOID, pgerrcode.UndefinedFunction), "to_regprocedure": toReg(datum.RegprocedureOID, pgerrcode.UndefinedFunction),
		"to_regoper": toReg(datum.RegoperOID, pgerrcode.UndefinedFunction), "to_regoperator": toReg(datum.RegoperatorOID, pgerrcode.UndefinedFunction),
		"text_regclass":          Fn1(textToRegclass),
		"pg_get_function_result": ofProc(functionResult), "pg_get_functiondef": ofProc(functionDefinition),
		"pg_get_function_arguments":          ofProc(func(p *pgdata.Proc) (Value, error) { return datum.String(argumentList(p, false, true)), nil }),
		"pg_get_function_identity_arguments": ofProc(func(p *pgdata.Proc) (Value, error) { return datum.String(argumentList(p, false, false)), nil }),
		"oidvectortypes":                     Fn1(typeNames),
		"pg_size_pretty":                     Fn1(sizePretty),
		"pg_size_pretty_numeric":             Fn1(sizePrettyNumeric),
		"pg_is_other_temp_schema":            Fn1(func(*Call, Value) (Value, error) { return datum.Bool(false), nil }),
		"pg_my_temp_schema":                  constantValue(datum.Int(0)),
		"row_security_active":                Fn1(func(*Call, Value) (Value, error) { return datum.Bool(false), nil }),
		"pg_relation_size":                   FnN(relationSize),
		"pg_relation_size(regclass)":         FnN(relationSize),
		"pg_table_size":                      FnN(relationSize),
		"pg_total_relation_size":             FnN(totalRelationSize),
		"pg_indexes_size":                    Fn1(indexesSize),
		"pg_stat_get_numscans":               Fn1(noSize),
		"pg_database_size_oid":               Fn1(databaseSize),
		"pg_database_size_name":              Fn1(databaseSize),
		"pg_tablespace_location":             Fn1(func(*Call, Value) (Value, error) { return datum.String(""), nil }),
		"xid_age":                            noAge,
		"mxid_age":                           noAge,
	}
	// The catalogs store expressions as SQL text.
	tree := FnN(func(_ *Call, v []Value) (Value, error) { return v[0], nil })
	m["pg_get_expr"], m["pg_get_expr_ext"] = tree, tree
	m["pg_get_indexdef"], m["pg_get_indexdef_ext"] = FnN(indexDef), FnN(indexDef)
	m["pg_get_constraintdef"], m["pg_get_constraintdef_ext"] = FnN(constraintDef), FnN(constraintDef)
	// WALLE has no objects of these kinds, so there is no definition to return.
	for _, name := range []string{
		"pg_get_triggerdef", "pg_get_triggerdef_ext", "pg_get_ruledef", "pg_get_ruledef_ext", "pg_get_viewdef", "pg_get_viewdef_ext",
		"pg_get_viewdef_wrap", "pg_get_partkeydef", "pg_get_statisticsobjdef", "pg_get_statisticsobjdef_columns",
		"pg_get_function_sqlbody", "pg_tablespace_size_oid", "pg_tablespace_size_name", "pg_relation_filenode",
		"shobj_description(oid,name)",
		"pg_get_partition_constraintdef",
	} {
		m[name] = FnN(nothing)
	}
	for kind, column := range map[string]string{
		"type": "typnamespace", "function": "pronamespace", "operator": "oprnamespace", "collation": "collnamespace",
		"conversion": "connamespace", "opclass": "opcnamespace", "opfamily": "opfnamespace", "ts_config": "cfgnamespace",
		"ts_dict": "dictnamespace", "ts_parser": "prsnamespace", "ts_template": "tmplnamespace",
	} {
		m["pg_"+kind+"_is_visible"] = objectVisible("pg_"+strings.Replace(kind, "function", "proc", 1), column)
	}
	for i := range cat.Procs {
		p := &cat.Procs[i]
		switch {
		case p.Name == "pg_has_role":
			m[p.Src] = hasRole(p)
		case OID(p.Result) == datum.BoolOID && strings.HasPrefix(p.Name, "has_") && strings.HasSuffix(p.Name, "_privilege"):
			m[p.Src] = privilege(p)
		}
	}
	return m
}
