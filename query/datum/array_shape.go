package datum

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// StackArrays combines arrays of the same shape into an array with one more dimension.
func StackArrays(elem OID, list []Value) (Value, error) {
	out := &Array{Elem: elem}
	var inner []Dim
	for i, v := range list {
		if v.IsNull() || (i > 0 && !slices.Equal(v.Array().Dims, inner)) {
			return Value{}, pgerror.Newf(pgerrcode.ArraySubscriptError, "multidimensional arrays must have array expressions with matching dimensions")
		}
		inner = v.Array().Dims
		out.Elems = append(out.Elems, v.Array().Elems...)
	}
	if len(inner) == 0 {
		return ArrayValue(out), nil
	}
	out.Dims = append([]Dim{{Len: int32(len(list)), Lower: 1}}, inner...)
	return ArrayValue(out), nil
}

// SliceArray returns the slice of a between the given bounds. The lower bounds of the result are 1.
func SliceArray(a *Array, lowers, uppers []*int64) Value {
	if len(uppers) > len(a.Dims) || len(a.Dims) == 0 {
		return ArrayValue(&Array{Elem: a.Elem})
	}
	from, dims := make([]int64, len(a.Dims)), make([]Dim, len(a.Dims))
	for i, d := range a.Dims {
		low, high := int64(d.Lower), int64(d.Lower)+int64(d.Len)-1
		if i < len(uppers) {
			if lowers[i] != nil {
				low = max(low, *lowers[i])
			}
			if uppers[i] != nil {
				high = min(high, *uppers[i])
			}
		}
		if high < low {
			return ArrayValue(&Array{Elem: a.Elem})
		}
		from[i] = low - int64(d.Lower)
		dims[i] = Dim{Len: int32(high - low + 1), Lower: 1}
	}
	out := &Array{Elem: a.Elem, Dims: dims}
	collectBox(a, from, dims, 0, 0, out)
	return ArrayValue(out)
}

func collectBox(a *Array, from []int64, dims []Dim, depth int, offset int64, out *Array) {
	if depth == len(dims) {
		out.Elems = append(out.Elems, a.Elems[offset])
		return
	}
	for i := range int64(dims[depth].Len) {
		collectBox(a, from, dims, depth+1, offset*int64(a.Dims[depth].Len)+from[depth]+i, out)
	}
}
