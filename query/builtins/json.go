package builtins

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// jsonOf returns the tree of a json or jsonb value.
func jsonOf(t OID, v Value) (*datum.JSON, error) {
	if t == datum.JSONBOID {
		return v.JSON(), nil
	}
	return datum.ParseRawJSON(v.Str())
}

// jsonValue converts a node to a value of type t, which is json or jsonb. A nil node becomes null.
func jsonValue(t OID, j *datum.JSON) Value {
	switch {
	case j == nil:
		return Value{}
	case t == datum.JSONBOID:
		return datum.JSONValue(j)
	case j.Raw != "":
		return datum.String(j.Raw)
	}
	return datum.String(string(datum.AppendJSON(nil, j)))
}

// jsonText is the node as ->> gives it: a string without quotes, null for JSON's null.
func jsonText(j *datum.JSON) Value {
	switch {
	case j == nil || j.Kind == datum.JSONNull:
		return Value{}
	case j.Kind == datum.JSONString:
		return datum.String(j.Text)
	}
	return jsonValue(datum.JSONOID, j)
}

func element(j *datum.JSON, i int64) *datum.JSON {
	if j.Kind != datum.JSONArray {
		return nil
	}
	if i < 0 {
		i += int64(len(j.Elems))
	}
	if i < 0 || i >= int64(len(j.Elems)) {
		return nil
	}
	return j.Elems[i]
}

func member(j *datum.JSON, key string) *datum.JSON {
	if j.Kind != datum.JSONObject {
		return nil
	}
	return j.Get(key)
}

// step follows one element of a path.
func step(j *datum.JSON, key string) *datum.JSON {
	if j.Kind == datum.JSONArray {
		i, err := strconv.ParseInt(strings.TrimSpace(key), 10, 32)
		if err != nil {
			return nil
		}
		return element(j, i)
	}
	return member(j, key)
}

// access implements ->> if asText is true, and otherwise ->.
func access(find func(j *datum.JSON, key Value) *datum.JSON, asText bool) Fn2 {
	return func(c *Call, doc, key Value) (Value, error) {
		if c.Types[0] == datum.JSONOID && c.Types[1] == datum.TextOID {
			if raw, found, plain := datum.ScanMember(doc.Str(), key.Str()); plain {
				return PlainMember(datum.JSONOID, raw, found, asText)
			}
		}
		if c.Types[1] == datum.TextOID {
			if v, ok := datum.MemberOfText(doc, key.Str(), asText); ok {
				return v, nil
			}
		}
		if key.Kind() == datum.KindInt {
			if v, ok := datum.ElementOfText(doc, key.Int(), asText); ok {
				return v, nil
			}
		}
		if key.Kind() == datum.KindArray {
			if v, ok := datum.PathOfText(doc, key.Array().Elems, asText); ok {
				return v, nil
			}
		}
		j, err := jsonOf(c.Types[0], doc)
		if err != nil {
			return Value{}, err
		}
		found := find(j, key)
		if asText {
			return jsonText(found), nil
		}
		return jsonValue(c.Types[0], found), nil
	}
}

// PlainMember converts a result of datum.ScanMember to the result of ->> if asText is true, and otherwise of ->. t is the
// document's type.
func PlainMember(t OID, raw string, found, asText bool) (Value, error) {
	switch {
	case !found || asText && raw == "null":
		return Value{}, nil
	case asText && raw[0] == '"':
		return datum.String(raw[1 : len(raw)-1]), nil
	case t == datum.JSONOID:
		return datum.String(raw), nil
	}
	j, err := datum.ParseJSON(raw)
	switch {
	case err != nil:
		return Value{}, err
	case asText:
		return jsonText(j), nil
	}
	return datum.JSONValue(j), nil
}

func byKey(j *datum.JSON, key Value) *datum.JSON { return member(j, key.Str()) }

// byIndex returns an element of an array. A jsonb scalar counts as an array of one element, since PostgreSQL stores it
// that way.
func byIndex(j *datum.JSON, key Value) *datum.JSON {
	if isScalar(j) && j.Raw == "" {
		j = array([]*datum.JSON{j})
	}
	return element(j, key.Int())
}

func byPath(j *datum.JSON, path Value) *datum.JSON {
	for _, key := range path.Array().Elems {
		if key.IsNull() || j == nil {
			return nil
		}
		j = step(j, key.Str())
	}
	return j
}

// jsonContains is jsonb's @>.
func jsonContains(a, b *datum.JSON) bool {
	switch {
	case a.Kind == datum.JSONObject && b.Kind == datum.JSONObject:
		for i, key := range b.Keys {
			have := a.Get(key)
			if have == nil || have.Kind != b.Elems[i].Kind || !jsonContains(have, b.Elems[i]) {
				return false
			}
		}
		return true
	case a.Kind == datum.JSONArray && b.Kind == datum.JSONArray:
		return !slices.ContainsFunc(b.Elems, func(want *datum.JSON) bool { return !hasElement(a, want) })
	case a.Kind == datum.JSONArray && b.Kind != datum.JSONObject:
		return hasElement(a, b)
	}
	return a.Kind == b.Kind && datum.CompareJSON(a, b) == 0
}

func jsonbContains(a, b Value) bool {
	if contains, ok := datum.TextContains(a, b.JSON()); ok {
		return contains
	}
	return jsonContains(a.JSON(), b.JSON())
}

func jsonbHasKey(j, key Value) bool {
	if has, ok := datum.TextHasKey(j, key.Str()); ok {
		return has
	}
	return hasKey(j.JSON(), key.Str())
}

func hasElement(a, want *datum.JSON) bool {
	return slices.ContainsFunc(a.Elems, func(have *datum.JSON) bool { return have.Kind == want.Kind && jsonContains(have, want) })
}

// hasKey is jsonb's ?: a key of an object, a string of an array, or the string itself.
func hasKey(j *datum.JSON, key string) bool {
	switch j.Kind {
	case datum.JSONObject:
		return j.Get(key) != nil
	case datum.JSONArray:
		return slices.ContainsFunc(j.Elems, func(e *datum.JSON) bool { return e.Kind == datum.JSONString && e.Text == key })
	}
	return j.Kind == datum.JSONString && j.Text == key
}

func hasKeys(all bool) Fn2 {
	return bool2(func(j, keys Value) bool {
		for _, k := range keys.Array().Elems {
			if !k.IsNull() && jsonbHasKey(j, k) != all {
				return !all
			}
		}
		return all
	})
}

func array(elems []*datum.JSON) *datum.JSON { return &datum.JSON{Kind: datum.JSONArray, Elems: elems} }

// jsonConcat is jsonb's ||: objects merge, everything else becomes arrays.
func jsonConcat(_ *Call, a, b Value) (Value, error) {
	x, y := a.JSON(), b.JSON()
	if x.Kind == datum.JSONObject && y.Kind == datum.JSONObject {
		return datum.JSONValue(datum.NewJSONObject(slices.Concat(x.Keys, y.Keys), slices.Concat(x.Elems, y.Elems))), nil
	}
	list := func(j *datum.JSON) []*datum.JSON {
		if j.Kind == datum.JSONArray {
			return j.Elems
		}
		return []*datum.JSON{j}
	}
	return datum.JSONValue(array(slices.Concat(list(x), list(y)))), nil
}

// The function without returns j minus the members or elements for which drop returns true.
func without(j *datum.JSON, drop func(i int) bool) *datum.JSON {
	out := &datum.JSON{Kind: j.Kind}
	for i, e := range j.Elems {
		if drop(i) {
			continue
		}
		if j.Kind == datum.JSONObject {
			out.Keys = append(out.Keys, j.Keys[i])
		}
		out.Elems = append(out.Elems, e)
	}
	return out
}

func scalarDelete(j *datum.JSON) error {
	if isScalar(j) {
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot delete from scalar")
	}
	return nil
}

func deleteKeys(v Value, keys []Value) (Value, error) {
	j := v.JSON()
	if err := scalarDelete(j); err != nil {
		return Value{}, err
	}
	return datum.JSONValue(without(j, func(i int) bool {
		name := j.Elems[i].Text
		if j.Kind == datum.JSONObject {
			name = j.Keys[i]
		} else if j.Elems[i].Kind != datum.JSONString {
			return false
		}
		return slices.ContainsFunc(keys, func(k Value) bool { return !k.IsNull() && k.Str() == name })
	})), nil
}

func deleteIndex(_ *Call, v, at Value) (Value, error) {
	j := v.JSON()
	if j.Kind == datum.JSONObject {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot delete from object using integer index")
	}
	if err := scalarDelete(j); err != nil {
		return Value{}, err
	}
	n := at.Int()
	if n < 0 {
		n += int64(len(j.Elems))
	}
	return datum.JSONValue(without(j, func(i int) bool { return int64(i) == n })), nil
}

// jsonCast makes the casts of jsonb to SQL's scalars.
func jsonCast(kind datum.JSONKind, name string, convert func(c *Call, j *datum.JSON) (Value, error)) Fn1 {
	return func(c *Call, v Value) (Value, error) {
		j := v.JSON()
		if j.Kind != kind {
			what := map[datum.JSONKind]string{datum.JSONNull: "null", datum.JSONBool: "boolean", datum.JSONNumber: "numeric",
				datum.JSONString: "string", datum.JSONArray: "array", datum.JSONObject: "object"}[j.Kind]
			return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot cast jsonb %s to type %s", what, name)
		}
		return convert(c, j)
	}
}

func numberCast(name string, fn Fn1) Fn1 {
	return jsonCast(datum.JSONNumber, name, func(c *Call, j *datum.JSON) (Value, error) { return fn(c, datum.Numeric(j.Number)) })
}

func jsonTypeOf(c *Call, v Value) (Value, error) {
	j, err := topOf(c.Types[0], v)
	if err != nil {
		return Value{}, err
	}
	return datum.String([]string{"null", "boolean", "number", "string", "array", "object"}[j.Kind]), nil
}

// topOf is jsonOf for a caller that looks only at the outermost node, and at the number of its elements.
func topOf(t OID, v Value) (*datum.JSON, error) {
	if v.Kind() != datum.KindJSON {
		return jsonOf(t, v)
	}
	var doc datum.Outline
	doc.Begin(v)
	doc.Open(doc.Root)
	return doc.Root, nil
}

func jsonArrayLength(c *Call, v Value) (Value, error) {
	j, err := topOf(c.Types[0], v)
	switch {
	case err != nil:
		return Value{}, err
	case j.Kind == datum.JSONObject:
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot get array length of a non-array")
	case j.Kind != datum.JSONArray:
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot get array length of a scalar")
	}
	return datum.Int(int64(len(j.Elems))), nil
}

func stripNulls(j *datum.JSON) *datum.JSON {
	out := &datum.JSON{Kind: j.Kind, Bool: j.Bool, Number: j.Number, Text: j.Text}
	for i, e := range j.Elems {
		if j.Kind == datum.JSONObject {
			if e.Kind == datum.JSONNull {
				continue
			}
			out.Keys = append(out.Keys, j.Keys[i])
		}
		out.Elems = append(out.Elems, stripNulls(e))
	}
	return out
}

// setPath is jsonb_set and jsonb_insert. The parameter position is that of path[0] in the whole path, counted from 1.
func setPath(j *datum.JSON, path []Value, position int, value *datum.JSON, create, insert, after bool) (*datum.JSON, error) {
	if len(path) == 0 {
		return j, nil
	}
	if path[0].IsNull() {
		return nil, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "path element at position %d is null", position)
	}
	key, last := path[0].Str(), len(path) == 1
	out := &datum.JSON{Kind: j.Kind, Keys: slices.Clone(j.Keys), Elems: slices.Clone(j.Elems)}
	switch j.Kind {
	case datum.JSONObject:
		have := j.Get(key)
		switch {
		case have == nil && last && (create || insert):
			return datum.NewJSONObject(append(out.Keys, key), append(out.Elems, value)), nil
		case have == nil:
			return j, nil
		case last && insert:
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot replace existing key").
				WithHint("Try using the function jsonb_set to replace key value.")
		}
		var err error
		if !last {
			value, err = setPath(have, path[1:], position+1, value, create, insert, after)
		}
		out.Elems[slices.Index(out.Keys, key)] = value
		return out, err
	case datum.JSONArray:
		return setElement(out, path, position, value, create, insert, after)
	}
	return j, nil
}

func setElement(out *datum.JSON, path []Value, position int, value *datum.JSON, create, insert, after bool) (*datum.JSON, error) {
	at, err := strconv.Atoi(strings.TrimSpace(path[0].Str()))
	if err != nil {
		return nil, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "path element at position %d is not an integer: \"%s\"", position, path[0].Str())
	}
	n := len(out.Elems)
	if at < 0 {
		at += n
	}
	switch inside := at >= 0 && at < n; {
	case len(path) > 1 && inside:
		out.Elems[at], err = setPath(out.Elems[at], path[1:], position+1, value, create, insert, after)
	case len(path) > 1:
	case insert:
		at = min(max(at, 0), n)
		if after && inside {
			at++
		}
		out.Elems = slices.Insert(out.Elems, at, value)
	case inside:
		out.Elems[at] = value
	case create && at < 0:
		out.Elems = append([]*datum.JSON{value}, out.Elems...)
	case create:
		out.Elems = append(out.Elems, value)
	}
	return out, err
}

func jsonSet(_ *Call, v []Value) (Value, error) {
	return changed(v, len(v) < 4 || v[3].Bool(), false, false)
}

func jsonInsert(_ *Call, v []Value) (Value, error) {
	return changed(v, false, true, len(v) > 3 && v[3].Bool())
}

func changed(v []Value, create, insert, after bool) (Value, error) {
	path, err := flatPath(v[1])
	switch {
	case err != nil:
		return Value{}, err
	case isScalar(v[0].JSON()):
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot set path in scalar")
	case len(v[0].JSON().Elems) == 0 && !create && !insert:
		return v[0], nil
	}
	j, err := setPath(v[0].JSON(), path, 1, v[2].JSON(), create, insert, after)
	return jsonValue(datum.JSONBOID, j), err
}

func jsonFunctions() map[string]any {
	m := map[string]any{
		"jsonb_contains":   bool2(jsonbContains),
		"jsonb_contained":  bool2(func(a, b Value) bool { return jsonbContains(b, a) }),
		"jsonb_exists":     bool2(jsonbHasKey),
		"jsonb_exists_any": hasKeys(false), "jsonb_exists_all": hasKeys(true),
		"jsonb_concat": Fn2(jsonConcat), "jsonb_delete_idx": Fn2(deleteIndex),
		"jsonb_delete": Fn2(func(_ *Call, j, key Value) (Value, error) { return deleteKeys(j, []Value{key}) }),
		"jsonb_delete_array": Fn2(func(_ *Call, j, keys Value) (Value, error) {
			path, err := flatPath(keys)
			if err != nil {
				return Value{}, err
			}
			return deleteKeys(j, path)
		}),
		"jsonb_bool":    jsonCast(datum.JSONBool, "boolean", func(_ *Call, j *datum.JSON) (Value, error) { return datum.Bool(j.Bool), nil }),
		"jsonb_numeric": numberCast("numeric", same), "jsonb_int2": numberCast("smallint", numericToInt(width2)),
		"jsonb_int4": numberCast("integer", numericToInt(width4)), "jsonb_int8": numberCast("bigint", numericToInt(width8)),
		"jsonb_float4": numberCast("real", numericToFloat(true)), "jsonb_float8": numberCast("double precision", numericToFloat(false)),
		"jsonb_pretty": Fn1(func(c *Call, v Value) (Value, error) { return c.Codec.PrettyJSON(v.JSON()) }),
		"jsonb_set":    FnN(jsonSet), "jsonb_insert": FnN(jsonInsert),
		"jsonb_strip_nulls": Fn1(func(_ *Call, v Value) (Value, error) { return datum.JSONValue(stripNulls(v.JSON())), nil }),
	}
	for _, prefix := range []string{"json", "jsonb"} {
		m[prefix+"_object_field"], m[prefix+"_object_field_text"] = access(byKey, false), access(byKey, true)
		m[prefix+"_array_element"], m[prefix+"_array_element_text"] = access(byIndex, false), access(byIndex, true)
		m[prefix+"_extract_path"], m[prefix+"_extract_path_text"] = access(byPath, false), access(byPath, true)
		m[prefix+"_typeof"], m[prefix+"_array_length"] = Fn1(jsonTypeOf), Fn1(jsonArrayLength)
		m["to_"+prefix] = Fn1(toJSON)
		m[prefix+"_build_object"], m[prefix+"_build_object_noargs"] = FnN(buildObject), FnN(buildObject)
		m[prefix+"_build_array"], m[prefix+"_build_array_noargs"] = FnN(buildArray), FnN(buildArray)
	}
	m["row_to_json"], m["array_to_json"] = Fn1(toJSON), Fn1(toJSON)
	return m
}
