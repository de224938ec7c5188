package query

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

var windowFunctions = map[string]windowFunc{
	"row_number": func(w *window) (Value, error) { return datum.Int(int64(w.current) + 1), nil },
	"rank":       func(w *window) (Value, error) { return datum.Int(int64(w.peersStart) + 1), nil },
	"dense_rank": func(w *window) (Value, error) { return datum.Int(int64(w.groups)), nil },
	"percent_rank": func(w *window) (Value, error) {
		if w.rows.count <= 1 {
			return datum.Float(0), nil
		}
		return datum.Float(float64(w.peersStart) / float64(w.rows.count-1)), nil
	},
	"cume_dist":   func(w *window) (Value, error) { return datum.Float(float64(w.peersEnd) / float64(w.rows.count)), nil },
	"ntile":       ntile,
	"lag":         func(w *window) (Value, error) { return w.neighbour(-1) },
	"lead":        func(w *window) (Value, error) { return w.neighbour(1) },
	"first_value": func(w *window) (Value, error) { return w.inFrame(0, false) },
	"last_value":  func(w *window) (Value, error) { return w.inFrame(0, true) },
	"nth_value":   nthValue,
}

// neighbour implements lag and lead. It returns the value in the row at the given distance, or the default if there is
// no such row.
func (w *window) neighbour(sign int) (Value, error) {
	distance := 1
	if len(w.call.args) > 1 {
		v, err := w.arg(1, w.current)
		if err != nil || v.IsNull() {
			return Value{}, err
		}
		distance = int(v.Int())
	}
	i := w.current + sign*distance
	if i >= 0 && i < w.rows.count {
		return w.arg(0, i)
	}
	if len(w.call.args) > 2 {
		return w.arg(2, w.current)
	}
	return Value{}, nil
}

// inFrame evaluates the first argument over the n-th row of the frame, null if there is
// none.
func (w *window) inFrame(n int, last bool) (Value, error) {
	i, ok := w.nth(n, last)
	if !ok {
		return Value{}, nil
	}
	return w.arg(0, i)
}

func nthValue(w *window) (Value, error) {
	n, err := w.arg(1, w.current)
	if err != nil || n.IsNull() {
		return Value{}, err
	}
	if n.Int() <= 0 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForNthValueFunction, "argument of nth_value must be greater than zero")
	}
	return w.inFrame(int(n.Int())-1, false)
}

// ntile spreads the rows over n buckets. If they do not divide evenly, the first buckets get one extra row. Counting
// starts at the first row whose argument is not null.
func ntile(w *window) (Value, error) {
	if w.buckets.IsNull() { // use the first argument that is not null
		v, err := w.arg(0, w.current)
		if err != nil || v.IsNull() {
			return Value{}, err
		}
		w.buckets, w.bucketed = v, w.current
	}
	n := w.buckets.Int()
	if n <= 0 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForNtileFunction, "argument of ntile must be greater than zero")
	}
	size, extra, i := int64(w.rows.count)/n, int64(w.rows.count)%n, int64(w.current-w.bucketed)
	if i < extra*(size+1) {
		return datum.Int(i/(size+1) + 1), nil
	}
	return datum.Int((i-extra*(size+1))/size + extra + 1), nil
}
