package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// arrayExpr is ARRAY[…]. If the elements are arrays, the result has one more dimension.
type arrayExpr struct {
	args []expr
	elem OID // the result's element type, even if the arguments are arrays
	t    OID
}

func (x *arrayExpr) typ() OID { return x.t }

func (x *arrayExpr) eval(f *frame) (Value, error) {
	values := make([]Value, len(x.args))
	if err := evalAll(x.args, f, values); err != nil {
		return Value{}, err
	}
	if len(x.args) > 0 && datum.ElemType(x.args[0].typ()) != 0 && x.args[0].typ() == x.t {
		return datum.StackArrays(x.elem, values)
	}
	return datum.ArrayValue(datum.NewArray(x.elem, values)), nil
}

func (x *arrayExpr) String() string {
	if len(x.args) == 0 {
		return "ARRAY[]::" + datum.TypeName(x.t)
	}
	return "ARRAY[" + joinStrings(x.args) + "]"
}

func (x *arrayExpr) inputs() []expr { return x.args }
func (x *arrayExpr) with(in []expr) expr {
	return &arrayExpr{args: in, elem: x.elem, t: x.t}
}

// subscript is array[i][j]…. With slice, each subscript has a lower and an upper bound, and a nil bound means the
// array's own.
type subscript struct {
	array expr
	lower []expr // only of slices
	upper []expr
	slice bool
	t     OID
}

func (x *subscript) typ() OID { return x.t }

func (x *subscript) eval(f *frame) (Value, error) {
	v, err := x.array.eval(f)
	if err != nil || v.IsNull() {
		return Value{}, err
	}
	uppers, ok, err := evalBounds(x.upper, f)
	if err != nil || !ok {
		return Value{}, err
	}
	if !x.slice {
		return elementAt(v.Array(), uppers), nil
	}
	lowers, ok, err := evalBounds(x.lower, f)
	if err != nil || !ok {
		return Value{}, err
	}
	return datum.SliceArray(v.Array(), lowers, uppers), nil
}

// evalBounds evaluates subscripts; ok is false if one of them is null.
func evalBounds(list []expr, f *frame) (out []*int64, ok bool, err error) {
	for _, e := range list {
		if e == nil {
			out = append(out, nil)
			continue
		}
		v, err := e.eval(f)
		if err != nil || v.IsNull() {
			return nil, false, err
		}
		n := v.Int()
		out = append(out, &n)
	}
	return out, true, nil
}

// elementAt returns null outside the bounds and for a wrong number of subscripts.
func elementAt(a *datum.Array, at []*int64) Value {
	if len(at) != len(a.Dims) || len(at) == 0 {
		return Value{}
	}
	offset := int64(0)
	for i, d := range a.Dims {
		n := *at[i] - int64(d.Lower)
		if n < 0 || n >= int64(d.Len) {
			return Value{}
		}
		offset = offset*int64(d.Len) + n
	}
	return a.Elems[offset]
}

func (x *subscript) String() string {
	s := x.array.String()
	if _, nested := x.array.(*subscript); nested { // (a[1:2])[1:1] is not a[1:2][1:1]
		s = "(" + s + ")"
	}
	for i, u := range x.upper {
		s += "["
		if x.slice {
			if x.lower[i] != nil {
				s += x.lower[i].String()
			}
			s += ":"
		}
		if u != nil {
			s += u.String()
		}
		s += "]"
	}
	return s
}

func (x *subscript) inputs() []expr {
	return slices.DeleteFunc(slices.Concat([]expr{x.array}, x.lower, x.upper), func(e expr) bool { return e == nil })
}

func (x *subscript) with(in []expr) expr {
	out := &subscript{array: in[0], slice: x.slice, t: x.t}
	in = in[1:]
	take := func(list []expr) []expr {
		var taken []expr
		for _, e := range list {
			if e != nil {
				e, in = in[0], in[1:]
			}
			taken = append(taken, e)
		}
		return taken
	}
	out.lower = take(x.lower)
	out.upper = take(x.upper)
	return out
}
