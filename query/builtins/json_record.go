package builtins

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// RecordColumn is a column of a record that a query defines.
type RecordColumn struct {
	Name   string
	Type   OID
	Typmod int32
}

// A recordReader makes rows of JSON objects, whose columns are known by name and type.
type recordReader struct {
	codec      *datum.Codec
	columns    []RecordColumn
	checkBytea func(text string) error // may be nil
}

// row converts a JSON object to a row. A column that the object lacks takes its value from base, or is null if base is
// nil.
func (r *recordReader) row(j *datum.JSON, base []Value) ([]Value, error) {
	row := make([]Value, len(r.columns))
	copy(row, base)
	for i, c := range r.columns {
		found := j.Get(c.Name)
		if found == nil {
			continue
		}
		var err error
		if row[i], err = r.column(c, found); err != nil {
			return nil, err
		}
	}
	return row, nil
}

func (r *recordReader) column(c RecordColumn, j *datum.JSON) (Value, error) {
	elem := datum.ElemType(c.Type)
	if elem == 0 || j.Kind == datum.JSONString || j.Kind == datum.JSONNull {
		return r.value(c.Type, c.Typmod, j)
	}
	if j.Kind != datum.JSONArray {
		return Value{}, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "expected JSON array").WithHint("See the value of key \"%s\".", c.Name)
	}
	out := &datum.Array{Elem: elem, Dims: nestedDims(j)}
	if err := r.elements(out, j, out.Dims, c.Typmod); err != nil {
		return Value{}, err
	}
	if len(out.Elems) == 0 {
		out.Dims = nil
	}
	return datum.ArrayValue(out), nil
}

// nestedDims returns the dimensions of a nested array, judging each level by its first element.
func nestedDims(j *datum.JSON) []datum.Dim {
	var dims []datum.Dim
	for ; j.Kind == datum.JSONArray; j = j.Elems[0] {
		dims = append(dims, datum.Dim{Len: int32(len(j.Elems)), Lower: 1})
		if len(j.Elems) == 0 {
			break
		}
	}
	return dims
}

func (r *recordReader) elements(out *datum.Array, j *datum.JSON, dims []datum.Dim, typmod int32) error {
	for _, e := range j.Elems {
		if len(dims) > 1 {
			if e.Kind != datum.JSONArray || len(e.Elems) != int(dims[1].Len) {
				return pgerror.Newf(pgerrcode.InvalidTextRepresentation, "malformed JSON array").WithDetail("Multidimensional arrays must have sub-arrays with matching dimensions.")
			}
			if err := r.elements(out, e, dims[1:], typmod); err != nil {
				return err
			}
			continue
		}
		v, err := r.value(out.Elem, typmod, e)
		if err != nil {
			return err
		}
		out.Elems = append(out.Elems, v)
	}
	return nil
}

// value converts a JSON node to type t, by passing the node's text to the type's input function.
func (r *recordReader) value(t OID, typmod int32, j *datum.JSON) (Value, error) {
	s := jsonText(j)
	if s.IsNull() {
		return s, nil
	}
	if t == datum.JSONOID || t == datum.JSONBOID {
		s = jsonValue(datum.JSONOID, j) // keeps the quotes of a string
	}
	v, err := r.codec.ParseModifiedText(t, typmod, s.Str())
	if err != nil || r.checkBytea == nil {
		return v, err
	}
	return v, datum.CheckByteaInput(r.codec, t, s.Str(), r.checkBytea)
}

// RecordFunc returns a function such as json_to_record, whose result columns the query defines. The variants with a
// record as first argument return that record's columns, and use its values where an object lacks a member. checkBytea
// may refuse a text that is read as a bytea. It may be nil.
func RecordFunc(name string, columns []RecordColumn, checkBytea func(text string) error) SetFunc {
	return func(c *Call, v []Value) (SetRows, error) {
		r := &recordReader{codec: c.Codec, columns: columns, checkBytea: checkBytea}
		var base []Value
		types := c.Types
		if strings.Contains(name, "_populate_") {
			if !v[0].IsNull() {
				r.columns, base = columnsOf(v[0].Record()), v[0].Record().Fields
				if columns != nil && !slices.EqualFunc(columns, r.columns, func(a, b RecordColumn) bool { return a.Type == b.Type }) {
					return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "function return row and query-specified return row do not match")
				}
				if v[0].Record().Names != nil { // a record has no type modifiers, so take them from the query's columns
					for i, column := range columns {
						r.columns[i].Typmod = column.Typmod
					}
				}
			}
			v, types = v[1:], types[1:]
		}
		isSet := strings.HasSuffix(name, "set")
		switch {
		case v[0].IsNull() && isSet:
			return NoRows, nil
		case v[0].IsNull():
			return RowsOnce(base), nil
		}
		j, err := jsonOf(types[0], v[0])
		if err != nil {
			return nil, err
		}
		if isSet {
			return r.rows(name, types[0], j, base)
		}
		if j.Kind != datum.JSONObject {
			return nil, wrongKind(j, datum.JSONObject, "populate_composite")
		}
		row, err := r.row(j, base)
		return RowsOnce(row), err
	}
}

func columnsOf(r *datum.Record) []RecordColumn {
	names := datum.FieldNames(r.Names, len(r.Fields))
	columns := make([]RecordColumn, len(names))
	for i, name := range names {
		columns[i] = RecordColumn{Name: name, Type: r.Types[i], Typmod: -1}
	}
	return columns
}

// rows reads an array of objects.
func (r *recordReader) rows(name string, t OID, j *datum.JSON, base []Value) (SetRows, error) {
	switch {
	case j.Kind == datum.JSONArray:
	case t == datum.JSONBOID:
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot call %s on a non-array", name)
	case j.Kind == datum.JSONObject:
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot call %s on an object", name)
	default:
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "cannot call %s on a scalar", name)
	}
	if slices.ContainsFunc(j.Elems, func(e *datum.JSON) bool { return e.Kind != datum.JSONObject }) {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "argument of %s must be an array of objects", name)
	}
	i := 0
	return func() ([]Value, bool, error) {
		if i == len(j.Elems) {
			return nil, false, nil
		}
		row, err := r.row(j.Elems[i], base)
		i++
		return row, true, err
	}, nil
}

// populateRecord implements json_populate_record outside of FROM, where only its first argument can define the
// columns.
func populateRecord(name string) FnN {
	return func(c *Call, v []Value) (Value, error) {
		isRecord := c.Types[0] == datum.RecordOID
		switch {
		case len(v) > 1 && !isRecord:
			return Value{}, pgerror.Newf(pgerrcode.DatatypeMismatch, "first argument of %s must be a row type", name)
		case !isRecord || v[0].IsNull():
			return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "could not determine row type for result of %s", name).
				WithHint("Provide a non-null record argument, or call the function in the FROM clause using a column definition list.")
		}
		rows, err := RecordFunc(name, nil, nil)(c, v)
		if err != nil {
			return Value{}, err
		}
		out := *v[0].Record()
		out.Fields, _, err = rows()
		return datum.RecordValue(&out), err
	}
}

func jsonRecordFunctions() map[string]any {
	m := map[string]any{}
	for _, name := range []string{"json_to_record", "jsonb_to_record", "json_populate_record", "jsonb_populate_record"} {
		m[name] = populateRecord(name)
	}
	return m
}
