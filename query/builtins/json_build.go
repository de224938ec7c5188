package builtins

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// appendJSONValue prints any value as JSON the way to_json does; null is "null".
func appendJSONValue(c *datum.Codec, buf []byte, t OID, v Value) []byte {
	switch {
	case v.IsNull():
		return append(buf, "null"...)
	case t == datum.JSONOID:
		return append(buf, v.Str()...)
	case v.Kind() == datum.KindJSON:
		return datum.AppendJSON(buf, v.JSON())
	case v.Kind() == datum.KindBool:
		return strconv.AppendBool(buf, v.Bool())
	case v.Kind() == datum.KindFloat && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)):
		return datum.AppendJSONString(buf, c.Text(t, v))
	case v.Kind() == datum.KindNumeric && v.Numeric().Form != 0:
		return datum.AppendJSONString(buf, c.Text(t, v))
	case datum.Category(t) == 'N' && !datum.IsReg(t) && t != datum.OIDOID:
		return append(buf, c.Text(t, v)...)
	case v.Kind() == datum.KindArray && datum.ElemType(t) != 0:
		return appendJSONArray(c, buf, *v.Array(), ",")
	case v.Kind() == datum.KindRecord:
		return appendJSONRecord(c, buf, v.Record())
	case v.Kind() == datum.KindTime && datum.IsMoment(t):
		return datum.AppendJSONString(buf, jsonTime(c, t, v))
	}
	return datum.AppendJSONString(buf, c.Text(t, v))
}

// jsonTime is ISO 8601 whatever DateStyle says.
func jsonTime(c *datum.Codec, t OID, v Value) string {
	style := c.Style()
	style.DateFormat = datum.ISODates
	s := datum.NewCodec(style, nil).Text(t, v)
	if t != datum.DateOID {
		s = strings.Replace(s, " ", "T", 1)
	}
	if t == datum.TimestamptzOID && len(s) > 3 && (s[len(s)-3] == '+' || s[len(s)-3] == '-') {
		s += ":00"
	}
	return s
}

// appendJSONArray prints an array with a separator between its outermost elements.
func appendJSONArray(c *datum.Codec, buf []byte, a datum.Array, separator string) []byte {
	if len(a.Dims) == 0 {
		return append(buf, "[]"...)
	}
	buf = append(buf, '[')
	n := int(a.Dims[0].Len)
	for i := range n {
		if i > 0 {
			buf = append(buf, separator...)
		}
		if len(a.Dims) > 1 {
			size := len(a.Elems) / n
			buf = appendJSONArray(c, buf, datum.Array{Elem: a.Elem, Dims: a.Dims[1:], Elems: a.Elems[i*size:][:size]}, ",")
		} else {
			buf = appendJSONValue(c, buf, a.Elem, a.Elems[i])
		}
	}
	return append(buf, ']')
}

func appendJSONRecord(c *datum.Codec, buf []byte, r *datum.Record) []byte {
	buf = append(buf, '{')
	names := datum.FieldNames(r.Names, len(r.Fields))
	for i, f := range r.Fields {
		if i > 0 {
			buf = append(buf, ',')
		}
		buf = append(datum.AppendJSONString(buf, names[i]), ':')
		buf = appendJSONValue(c, buf, r.Types[i], f)
	}
	return append(buf, '}')
}

// fromText makes a json or jsonb value of JSON text.
func fromText(c *Call, buf []byte) (Value, error) {
	if c.Result != datum.JSONBOID {
		return datum.String(string(buf)), nil
	}
	return c.Codec.ParseText(datum.JSONBOID, string(buf))
}

func toJSON(c *Call, v Value) (Value, error) {
	return fromText(c, appendJSONValue(c.Codec, nil, c.Types[0], v))
}

func buildArray(c *Call, v []Value) (Value, error) {
	buf := []byte{'['}
	for i := range v {
		if i > 0 {
			buf = append(buf, ", "...)
		}
		buf = appendJSONValue(c.Codec, buf, c.Types[i], v[i])
	}
	return fromText(c, append(buf, ']'))
}

// buildObject implements json_build_object, whose arguments alternate between names and values.
func buildObject(c *Call, v []Value) (Value, error) {
	if len(v)%2 != 0 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "argument list must have even number of elements").
			WithHint("The arguments of %s must consist of alternating keys and values.", map[bool]string{true: "jsonb_build_object()", false: "json_build_object()"}[c.Result == datum.JSONBOID])
	}
	buf := []byte{'{'}
	for i := 0; i < len(v); i += 2 {
		if i > 0 {
			buf = append(buf, ", "...)
		}
		var err error
		if buf, err = appendPair(c, buf, i, v); err != nil {
			return Value{}, err
		}
	}
	return fromText(c, append(buf, '}'))
}

func appendPair(c *Call, buf []byte, i int, v []Value) ([]byte, error) {
	if v[i].IsNull() {
		if c.Result == datum.JSONBOID {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "argument %d: key must not be null", i+1)
		}
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "argument %d cannot be null", i+1).WithHint("Object keys should be text.")
	}
	key, err := jsonKey(c, c.Types[i], v[i])
	if err != nil {
		return nil, err
	}
	buf = append(datum.AppendJSONString(buf, key), " : "...)
	return appendJSONValue(c.Codec, buf, c.Types[i+1], v[i+1]), nil
}

// jsonKey returns the text of an object's key. The key must not be an array, a record or a json value.
func jsonKey(c *Call, t OID, v Value) (string, error) {
	switch {
	case t == datum.JSONOID || t == datum.JSONBOID || v.Kind() == datum.KindArray || v.Kind() == datum.KindRecord:
		return "", pgerror.Newf(pgerrcode.InvalidParameterValue, "key value must be scalar, not array, composite, or json")
	case datum.IsMoment(t):
		return jsonTime(c.Codec, t, v), nil
	case t == datum.BoolOID:
		return castToText(c, t, v).Str(), nil
	}
	return c.Codec.Text(t, v), nil
}

// jsonAgg is json_agg.
type jsonAgg struct {
	buf     []byte
	counted int // how many bytes of buf the budget has counted
}

func (a *jsonAgg) Add(c *Call, v []Value) error {
	if a.buf == nil {
		a.buf = []byte{'['}
	} else {
		a.buf = append(a.buf, ", "...)
		if v[0].Kind() == datum.KindArray || v[0].Kind() == datum.KindRecord {
			a.buf = append(a.buf, "\n "...)
		}
	}
	a.buf = appendJSONValue(c.Codec, a.buf, c.Types[0], v[0])
	return a.check(c)
}

func (a *jsonAgg) check(c *Call) error {
	grown := len(a.buf) - a.counted
	a.counted = len(a.buf)
	return cmp.Or(datum.CheckLength(len(a.buf)), c.Budget.AddBytes(int64(grown)))
}

func (a *jsonAgg) Result(*Call) (Value, error) { return a.closed("]") }

func (a *jsonAgg) closed(by string) (Value, error) {
	if a.buf == nil {
		return Value{}, nil
	}
	return datum.String(string(a.buf) + by), nil
}

// jsonObjectAgg is json_object_agg.
type jsonObjectAgg struct{ jsonAgg }

func (a *jsonObjectAgg) Add(c *Call, v []Value) (err error) {
	if v[0].IsNull() {
		return errNullName()
	}
	if a.buf == nil {
		a.buf = []byte("{ ")
	} else {
		a.buf = append(a.buf, ", "...)
	}
	if a.buf, err = appendPair(c, a.buf, 0, v); err != nil {
		return err
	}
	return a.check(c)
}

func (a *jsonObjectAgg) Result(*Call) (Value, error) { return a.closed(" }") }

func errNullName() error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "field name must not be null")
}

// jsonbAgg implements jsonb_agg. It parses each value at once, so that the budget counts the tree, which takes many
// times the memory of the text.
type jsonbAgg struct {
	elems []*datum.JSON
	buf   []byte
}

func (a *jsonbAgg) Add(c *Call, v []Value) error { return a.add(c, c.Types[0], v[0]) }

func (a *jsonbAgg) add(c *Call, t OID, v Value) error {
	a.buf = appendJSONValue(c.Codec, a.buf[:0], t, v)
	j, err := datum.ParseJSON(string(a.buf))
	if err != nil {
		return err
	}
	a.elems = append(a.elems, j)
	return c.Budget.AddBytes(datum.JSONValue(j).Size())
}

func (a *jsonbAgg) Result(*Call) (Value, error) {
	if a.elems == nil {
		return Value{}, nil
	}
	return datum.JSONValue(&datum.JSON{Kind: datum.JSONArray, Elems: slices.Clip(a.elems)}), nil
}

// jsonbObjectAgg is jsonb_object_agg.
type jsonbObjectAgg struct {
	jsonbAgg
	keys []string
}

func (a *jsonbObjectAgg) Add(c *Call, v []Value) error {
	if v[0].IsNull() {
		return errNullName()
	}
	key, err := jsonKey(c, c.Types[0], v[0])
	if err != nil {
		return err
	}
	a.keys = append(a.keys, strings.Clone(key))
	return cmp.Or(c.Budget.AddBytes(int64(len(key))), a.add(c, c.Types[1], v[1]))
}

func (a *jsonbObjectAgg) Result(*Call) (Value, error) {
	if a.elems == nil {
		return Value{}, nil
	}
	return datum.JSONValue(datum.NewJSONObject(a.keys, a.elems)), nil
}

// jsonRows makes the set-returning functions over the nodes of a document.
func jsonRows(kind datum.JSONKind, name string, row func(t OID, key string, e *datum.JSON) []Value) SetFunc {
	return func(c *Call, v []Value) (SetRows, error) {
		j, err := jsonOf(c.Types[0], v[0])
		if err != nil {
			return nil, err
		}
		if j.Kind != kind {
			return nil, wrongKind(j, kind, name)
		}
		i, t := 0, c.Types[0]
		return func() ([]Value, bool, error) {
			if i == len(j.Elems) {
				return nil, false, nil
			}
			key := ""
			if kind == datum.JSONObject {
				key = j.Keys[i]
			}
			i++
			return row(t, key, j.Elems[i-1]), true, nil
		}, nil
	}
}

func wrongKind(j *datum.JSON, kind datum.JSONKind, name string) error {
	scalar := isScalar(j)
	switch {
	case kind == datum.JSONArray && scalar:
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot extract elements from a scalar")
	case kind == datum.JSONArray:
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot extract elements from an object")
	case scalar:
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot call %s on a scalar", name)
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot call %s on an array", name)
}

func jsonSets(m map[string]SetFunc) {
	for _, prefix := range []string{"json", "jsonb"} {
		m[prefix+"_each"] = jsonRows(datum.JSONObject, prefix+"_each", func(t OID, key string, e *datum.JSON) []Value {
			return []Value{datum.String(key), jsonValue(t, e)}
		})
		m[prefix+"_each_text"] = jsonRows(datum.JSONObject, prefix+"_each_text", func(_ OID, key string, e *datum.JSON) []Value {
			return []Value{datum.String(key), jsonText(e)}
		})
		m[prefix+"_object_keys"] = jsonRows(datum.JSONObject, prefix+"_object_keys", func(_ OID, key string, _ *datum.JSON) []Value {
			return []Value{datum.String(key)}
		})
		m[prefix+"_array_elements"] = jsonRows(datum.JSONArray, prefix+"_array_elements", func(t OID, _ string, e *datum.JSON) []Value {
			return []Value{jsonValue(t, e)}
		})
		m[prefix+"_array_elements_text"] = jsonRows(datum.JSONArray, prefix+"_array_elements_text", func(_ OID, _ string, e *datum.JSON) []Value {
			return []Value{jsonText(e)}
		})
	}
}
