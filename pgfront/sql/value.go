package sql

import (
	"strconv"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Value is one value of VALUES, or an argument of a stream verb. Common forms, such as literals and parameters, are
// classified once at parse time, so that running the statement need not inspect the tree.
type Value struct {
	Kind ValueKind
	// Param is the number n of a ValueParam, which is written $n.
	Param int
	// Text is a literal's value without quotes and escapes. For a ValueBool it is "true" or "false". For a ValueInt or
	// a ValueNumeric, it is the digits with the sign.
	Text string
	// Cast names the type to which a parameter or a literal is cast, as in $1::bytea or '5'::int8. The name is that of
	// pg_type. Cast is empty if there is no cast.
	Cast string
	// Node is the expression; nil for ValueDefault.
	Node *pg_query.Node
	// Location is -1 when it is not known.
	Location int32
}

// ValueKind is the shape of a Value.
type ValueKind uint8

const (
	ValueExpr    ValueKind = iota // any other expression, which only the field Node describes
	ValueDefault                  // DEFAULT
	ValueParam                    // $n
	ValueNull                     // NULL
	ValueBool                     // true
	ValueInt                      // fits int8
	ValueNumeric                  // 1.5, 1e10, and integers beyond int8
	ValueString                   // 'text'
	ValueBits                     // B'01', X'1F': Text has the leading b or x
)

// valueOf finds the shape of an expression; a nil node is ValueExpr.
func (p piece) valueOf(node *pg_query.Node) Value {
	v := Value{Node: node, Location: -1}
	switch n := node.GetNode().(type) {
	case *pg_query.Node_SetToDefault:
		return Value{Kind: ValueDefault, Location: n.SetToDefault.GetLocation()}
	case *pg_query.Node_ParamRef:
		v.Kind, v.Param, v.Location = ValueParam, int(n.ParamRef.GetNumber()), n.ParamRef.GetLocation()
	case *pg_query.Node_AConst:
		v.Kind, v.Text = literal(n.AConst)
		v.Location = n.AConst.GetLocation()
	case nil:
	case *pg_query.Node_TypeCast:
		inner := p.valueOf(n.TypeCast.GetArg())
		name, ok := simpleType(n.TypeCast.GetTypeName())
		if ok && inner.Kind != ValueExpr && inner.Cast == "" {
			v = inner
			v.Cast, v.Node = name, node
			return v
		}
		v.Location = locationOf(node)
	default:
		v.Location = locationOf(node)
	}
	return v
}

// locationOf returns the location of an expression's node, such as that of a function's name or an operator. It
// returns -1 if the node has none.
func locationOf(node *pg_query.Node) int32 {
	location := int32(-1)
	node.ProtoReflect().Range(func(_ protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		inner := v.Message()
		if field := inner.Descriptor().Fields().ByName("location"); field != nil {
			location = int32(inner.Get(field).Int())
		}
		return false
	})
	return location
}

func literal(c *pg_query.A_Const) (ValueKind, string) {
	switch v := c.GetVal().(type) {
	case *pg_query.A_Const_Boolval:
		return ValueBool, strconv.FormatBool(v.Boolval.GetBoolval())
	case *pg_query.A_Const_Ival:
		return ValueInt, strconv.Itoa(int(v.Ival.GetIval()))
	case *pg_query.A_Const_Fval:
		return number(v.Fval.GetFval())
	case *pg_query.A_Const_Sval:
		return ValueString, v.Sval.GetSval()
	case *pg_query.A_Const_Bsval:
		return ValueBits, v.Bsval.GetBsval()
	}
	return ValueNull, ""
}

// number classifies and normalizes a number that does not fit int4. The parser leaves such a number as written, so it
// may have underscores, or be in base 2, 8 or 16.
func number(written string) (ValueKind, string) {
	text := strings.ReplaceAll(written, "_", "")
	base := 10
	if digits := strings.TrimPrefix(text, "-"); len(digits) > 1 && digits[0] == '0' && !isDigit(digits[1]) {
		base = 0
	}
	if i, err := strconv.ParseInt(text, base, 64); err == nil {
		return ValueInt, strconv.FormatInt(i, 10)
	}
	return ValueNumeric, text
}

// simpleType returns the name of a type, if the type has no modifier, dimension or schema.
func simpleType(t *pg_query.TypeName) (string, bool) {
	names := t.GetNames()
	if len(names) == 2 && names[0].GetString_().GetSval() == "pg_catalog" {
		names = names[1:]
	}
	if len(names) != 1 || t.GetTypmods() != nil || t.GetArrayBounds() != nil || t.GetSetof() || t.GetPctType() {
		return "", false
	}
	return names[0].GetString_().GetSval(), true
}
