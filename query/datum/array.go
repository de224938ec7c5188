package datum

import (
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Array is an array of any number of dimensions; its elements are in row-major order.
type Array struct {
	Elem  OID
	Dims  []Dim // none for the empty array, unless it is an access control list
	Elems []Value
}

// Dim is one dimension of an array.
type Dim struct{ Len, Lower int32 }

// NewArray makes a one-dimensional array with lower bound 1, or the empty array.
func NewArray(elem OID, elems []Value) *Array {
	if len(elems) == 0 {
		return &Array{Elem: elem}
	}
	return &Array{Elem: elem, Dims: []Dim{{Len: int32(len(elems)), Lower: 1}}, Elems: elems}
}

// BoundedArray returns a as a value, or an error if its bounds are out of range.
func BoundedArray(a *Array) (Value, error) {
	for _, d := range a.Dims {
		if int64(d.Lower)+int64(d.Len) > math.MaxInt32 {
			return Null, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "array lower bound is too large: %d", d.Lower)
		}
	}
	return ArrayValue(a), nil
}

// TextArray makes a text[] value.
func TextArray(list []string) Value { return ArrayOf(TextOID, list, String) }

// ArrayOf makes a one-dimensional array with a value for each item of a list.
func ArrayOf[T any](elem OID, list []T, value func(T) Value) Value {
	elems := make([]Value, len(list))
	for i, item := range list {
		elems[i] = value(item)
	}
	return ArrayValue(NewArray(elem, elems))
}
