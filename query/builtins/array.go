package builtins

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// ofDimension returns a SQL function that applies f to one dimension of an array. That function returns null if the
// array lacks the dimension.
func ofDimension(f func(lower, length int64) int64) Fn2 {
	return func(_ *Call, a, dim Value) (Value, error) {
		d, i := a.Array().Dims, dim.Int()-1
		if i < 0 || i >= int64(len(d)) {
			return Value{}, nil
		}
		return datum.Int(f(int64(d[i].Lower), int64(d[i].Len))), nil
	}
}

func arrayNdims(_ *Call, a Value) (Value, error) {
	if n := len(a.Array().Dims); n > 0 {
		return datum.Int(int64(n)), nil
	}
	return Value{}, nil
}

// arrayOrEmpty returns the array in v, or an empty array if v is null.
func arrayOrEmpty(v Value, t OID) *datum.Array {
	if v.IsNull() {
		return &datum.Array{Elem: datum.ElemType(t)}
	}
	return v.Array()
}

// extended puts elements around a one-dimensional array, keeping its lower bound.
func extended(before []Value, a *datum.Array, after []Value) (Value, error) {
	if len(a.Dims) > 1 {
		return Value{}, pgerror.Newf(pgerrcode.DataException, "argument must be empty or one-dimensional array")
	}
	out := &datum.Array{Elem: a.Elem, Elems: slices.Concat(before, a.Elems, after)}
	out.Dims = []datum.Dim{{Len: int32(len(out.Elems)), Lower: 1}}
	if len(a.Dims) == 1 {
		out.Dims[0].Lower = a.Dims[0].Lower
	}
	return datum.BoundedArray(out)
}

func arrayAppend(c *Call, v []Value) (Value, error) {
	return extended(nil, arrayOrEmpty(v[0], c.Types[0]), v[1:])
}

func arrayPrepend(c *Call, v []Value) (Value, error) {
	return extended(v[:1], arrayOrEmpty(v[1], c.Types[1]), nil)
}

// arrayCat concatenates two arrays of the same shape, or adds an array as a new row to an array with one more
// dimension.
func arrayCat(_ *Call, v []Value) (Value, error) {
	switch {
	case v[0].IsNull():
		return v[1], nil
	case v[1].IsNull():
		return v[0], nil
	}
	a, b := v[0].Array(), v[1].Array()
	switch {
	case len(a.Dims) == 0:
		return v[1], nil
	case len(b.Dims) == 0:
		return v[0], nil
	}
	out := &datum.Array{Elem: a.Elem, Elems: slices.Concat(a.Elems, b.Elems)}
	inner := func(x, y []datum.Dim) bool {
		return slices.EqualFunc(x, y, func(p, q datum.Dim) bool { return p.Len == q.Len })
	}
	switch {
	case len(a.Dims) == len(b.Dims) && inner(a.Dims[1:], b.Dims[1:]):
		out.Dims = append([]datum.Dim{{Len: a.Dims[0].Len + b.Dims[0].Len, Lower: a.Dims[0].Lower}}, a.Dims[1:]...)
	case len(a.Dims) == len(b.Dims)+1 && inner(a.Dims[1:], b.Dims):
		out.Dims = append([]datum.Dim{{Len: a.Dims[0].Len + 1, Lower: a.Dims[0].Lower}}, a.Dims[1:]...)
	case len(a.Dims)+1 == len(b.Dims) && inner(a.Dims, b.Dims[1:]):
		out.Dims = append([]datum.Dim{{Len: b.Dims[0].Len + 1, Lower: b.Dims[0].Lower}}, b.Dims[1:]...)
	default:
		return Value{}, pgerror.Newf(pgerrcode.ArraySubscriptError, "cannot concatenate incompatible arrays").
			WithDetail("Arrays with differing dimensions are not compatible for concatenation.")
	}
	return datum.BoundedArray(out)
}

func sameElem(elem OID, a, b Value) bool {
	if a.IsNull() || b.IsNull() {
		return a.IsNull() && b.IsNull()
	}
	return datum.Compare(elem, a, b) == 0
}

func arrayPosition(_ *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	a := v[0].Array()
	if len(a.Dims) > 1 {
		return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "searching for elements in multidimensional arrays is not supported")
	}
	if len(a.Elems) == 0 || v[1].IsNull() && !slices.ContainsFunc(a.Elems, Value.IsNull) {
		return Value{}, nil
	}
	start := int64(0)
	if len(v) > 2 {
		if v[2].IsNull() {
			return Value{}, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "initial position must not be null")
		}
		start = v[2].Int() - int64(a.Dims[0].Lower)
	}
	for i := max(start, 0); i < int64(len(a.Elems)); i++ {
		if sameElem(a.Elem, a.Elems[i], v[1]) {
			return datum.Int(i + int64(a.Dims[0].Lower)), nil
		}
	}
	return Value{}, nil
}

func arrayPositions(_ *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	a := v[0].Array()
	if len(a.Dims) > 1 {
		return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "searching for elements in multidimensional arrays is not supported")
	}
	var found []Value
	for i, e := range a.Elems {
		if sameElem(a.Elem, e, v[1]) {
			found = append(found, datum.Int(int64(i)+int64(a.Dims[0].Lower)))
		}
	}
	return datum.ArrayValue(datum.NewArray(datum.Int4OID, found)), nil
}

func arrayRemove(_ *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	a := v[0].Array()
	if len(a.Dims) > 1 {
		return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "removing elements from multidimensional arrays is not supported")
	}
	kept := slices.DeleteFunc(slices.Clone(a.Elems), func(e Value) bool { return sameElem(a.Elem, e, v[1]) })
	if len(kept) == len(a.Elems) {
		return v[0], nil
	}
	kept = slices.Clone(kept) // drop the spare capacity, which Value.Size would not count
	out := datum.NewArray(a.Elem, kept)
	if len(kept) > 0 {
		out.Dims[0].Lower = a.Dims[0].Lower
	}
	return datum.ArrayValue(out), nil
}

func arrayReplace(_ *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	out := *v[0].Array()
	out.Elems = slices.Clone(out.Elems)
	for i, e := range out.Elems {
		if sameElem(out.Elem, e, v[1]) {
			out.Elems[i] = v[2]
		}
	}
	return datum.ArrayValue(&out), nil
}

// keysOf hashes the elements of an array; nulls are left out.
func keysOf(a *datum.Array) map[string]bool {
	keys := map[string]bool{}
	for _, e := range a.Elems {
		if !e.IsNull() {
			keys[string(datum.AppendKey(nil, a.Elem, e))] = true
		}
	}
	return keys
}

func arrayContains(outer, inner Value) bool {
	keys := keysOf(outer.Array())
	return !slices.ContainsFunc(inner.Array().Elems, func(e Value) bool {
		return e.IsNull() || !keys[string(datum.AppendKey(nil, inner.Array().Elem, e))]
	})
}

func arrayOverlap(a, b Value) bool {
	keys := keysOf(a.Array())
	for k := range keysOf(b.Array()) {
		if keys[k] {
			return true
		}
	}
	return false
}

// arrayToText is array_to_string(array, separator [, for_null]).
func arrayToText(c *Call, v []Value) (Value, error) {
	if v[0].IsNull() || v[1].IsNull() {
		return Value{}, nil
	}
	a := v[0].Array()
	b := datum.TextBuilder{Codec: c.Codec}
	first := true
	for _, e := range a.Elems {
		if e.IsNull() && (len(v) < 3 || v[2].IsNull()) {
			continue
		}
		if !first {
			b.Add(v[1].Str())
		}
		first = false
		if e.IsNull() {
			b.Add(v[2].Str())
		} else {
			b.Add(c.Codec.Text(a.Elem, e))
		}
		if err := b.Err(); err != nil {
			return Value{}, err
		}
	}
	return b.Value()
}

// textParts splits as string_to_array does: a null separator splits into characters.
func textParts(c *Call, v []Value) (parts []Value, err error) {
	s, kept := v[0].Str(), c.NewGrowingBudget("array")
	for more := s != ""; more; {
		var part string
		switch {
		case v[1].IsNull():
			n := charLen(s, false)
			part, s, more = s[:n], s[n:], n < len(s)
		case v[1].Str() == "":
			part, more = s, false
		default:
			part, s, more = strings.Cut(s, v[1].Str())
		}
		if len(v) > 2 && !v[2].IsNull() && part == v[2].Str() {
			parts = append(parts, Value{})
		} else {
			parts = append(parts, datum.String(part))
		}
		if err := kept.AddRow(parts[len(parts)-1:]); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

func textToArray(c *Call, v []Value) (Value, error) {
	if v[0].IsNull() {
		return Value{}, nil
	}
	parts, err := textParts(c, v)
	return datum.ArrayValue(datum.NewArray(datum.TextOID, parts)), err
}

func cardinality(v Value) int64 { return int64(len(v.Array().Elems)) }

// maxArray is PostgreSQL's limit on the number of elements in an array. It only appears in an error message: the limit
// that arrayFill enforces is lower.
const maxArray = 134217727

// checkBounds checks the dimensions or lower bounds of array_fill.
func checkBounds(v Value) error {
	switch a := v.Array(); {
	case len(a.Dims) > 1:
		return pgerror.Newf(pgerrcode.ArraySubscriptError, "wrong number of array subscripts").WithDetail("Dimension array must be one dimensional.")
	case slices.ContainsFunc(a.Elems, Value.IsNull):
		return pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "dimension values cannot be null")
	}
	return nil
}

// arrayFill implements array_fill, which makes an array whose elements all have the same value.
func arrayFill(c *Call, v []Value) (Value, error) {
	if slices.ContainsFunc(v[1:], Value.IsNull) {
		return Value{}, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "dimension array or low bound array cannot be null")
	}
	for i, list := range v[1:] {
		if err := checkBounds(list); err != nil {
			return Value{}, err
		}
		if n := len(list.Array().Elems); i == 0 && n > 6 {
			return Value{}, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "number of array dimensions (%d) exceeds the maximum allowed (%d)", n, 6)
		}
	}
	if len(v) > 2 && len(v[1].Array().Elems) != len(v[2].Array().Elems) {
		return Value{}, pgerror.Newf(pgerrcode.ArraySubscriptError, "wrong number of array subscripts").
			WithDetail("Low bound array has different size than dimensions array.")
	}
	out := &datum.Array{Elem: datum.ElemType(c.Result)}
	n := int64(1)
	for i, d := range v[1].Array().Elems {
		lower := int64(1)
		if len(v) > 2 {
			lower = v[2].Array().Elems[i].Int()
		}
		n *= d.Int()
		if d.Int() < 0 || n > datum.MaxText/48 {
			return Value{}, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", maxArray)
		}
		out.Dims = append(out.Dims, datum.Dim{Len: int32(d.Int()), Lower: int32(lower)})
	}
	filled, err := datum.BoundedArray(out)
	if n == 0 || len(out.Dims) == 0 {
		out.Dims = nil
		return filled, err
	}
	if err := c.Room().Check(n * v[0].Size()); err != nil {
		return Value{}, err
	}
	return c.Codec.Build(n*datum.Null.Size(), func() (Value, error) {
		out.Elems = slices.Repeat(v[:1], int(n))
		return filled, err
	})
}

func arrayDims(_ *Call, v Value) (Value, error) {
	a := v.Array()
	if len(a.Dims) == 0 {
		return Value{}, nil
	}
	return datum.String(datum.BoundsText(a.Dims)), nil
}

func trimArray(_ *Call, a, n Value) (Value, error) {
	arr := a.Array()
	have := int64(0)
	if len(arr.Dims) > 0 {
		have = int64(arr.Dims[0].Len)
	}
	if n.Int() < 0 || n.Int() > have {
		return Value{}, pgerror.Newf(pgerrcode.ArraySubscriptError, "number of elements to trim must be between 0 and %d", have)
	}
	if have == 0 {
		return a, nil
	}
	low, high := int64(arr.Dims[0].Lower), int64(arr.Dims[0].Lower)+have-n.Int()-1
	return datum.SliceArray(arr, []*int64{&low}, []*int64{&high}), nil
}

func arrayFunctions() map[string]any {
	return map[string]any{
		"array_length": ofDimension(func(_, length int64) int64 { return length }),
		"array_lower":  ofDimension(func(lower, _ int64) int64 { return lower }),
		"array_upper":  ofDimension(func(lower, length int64) int64 { return lower + length - 1 }),
		"array_ndims":  Fn1(arrayNdims),
		"array_dims":   Fn1(arrayDims), "array_cardinality": int1(cardinality), "trim_array": Fn2(trimArray),
		"array_append": FnN(arrayAppend), "array_prepend": FnN(arrayPrepend), "array_cat": FnN(arrayCat),
		"array_position": FnN(arrayPosition), "array_position_start": FnN(arrayPosition), "array_positions": FnN(arrayPositions),
		"array_remove": FnN(arrayRemove), "array_replace": FnN(arrayReplace),
		"arraycontains": bool2(arrayContains), "arrayoverlap": bool2(arrayOverlap),
		"arraycontained": bool2(func(a, b Value) bool { return arrayContains(b, a) }),
		"array_to_text":  FnN(arrayToText), "array_to_text_null": FnN(arrayToText),
		"text_to_array": FnN(textToArray), "text_to_array_null": FnN(textToArray),
		"array_fill": FnN(arrayFill), "array_fill_with_lower_bounds": FnN(arrayFill),
	}
}
