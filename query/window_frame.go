package query

import (
	"errors"
	"math"
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// exclusion is what EXCLUDE takes out of a frame.
type exclusion uint8

const (
	excludeNone exclusion = iota
	excludeCurrent
	excludeGroup
	excludeTies
)

// excluded says whether the row at index i is taken out of the frame.
func (w *window) excluded(i int) bool {
	peer := i >= w.peersStart && i < w.peersEnd
	switch w.call.frame.exclude {
	case excludeCurrent:
		return i == w.current
	case excludeGroup:
		return peer
	case excludeTies:
		return peer && i != w.current
	}
	return false
}

// nth returns the index of the frame's n-th row, counted from 0. If last is true, it counts from the end of the frame.
// ok is false if the frame has too few rows.
func (w *window) nth(n int, last bool) (int, bool) {
	if w.call.frame.exclude == excludeNone {
		i := w.from + n
		if last {
			i = w.to - 1 - n
		}
		return i, i >= w.from && i < w.to
	}
	for k := range w.to - w.from {
		i := w.from + k
		if last {
			i = w.to - 1 - k
		}
		if w.excluded(i) {
			continue
		}
		if n == 0 {
			return i, true
		}
		n--
	}
	return 0, false
}

// rangeOffset is the offset of a frame in mode RANGE: the value at which the frame begins
// or ends is key plus or minus offset.
type rangeOffset struct {
	key, offset *slot
	bound       expr
	order       builtins.Ordering // compares a key with a bound
	zero        Value             // the zero value of the offset's type
	desc        bool
}

// rangeOffsetTypes returns the types that an offset may have, given the type of the ORDER BY key.
func rangeOffsetTypes(key OID) []OID {
	switch key {
	case datum.Int2OID, datum.Int4OID:
		return []OID{datum.Int8OID, datum.Int4OID, datum.Int2OID}
	case datum.Int8OID:
		return []OID{datum.Int8OID}
	case datum.Float4OID, datum.Float8OID:
		return []OID{datum.Float8OID}
	case datum.NumericOID:
		return []OID{datum.NumericOID}
	case datum.DateOID, datum.TimestampOID, datum.TimestamptzOID, datum.IntervalOID, datum.TimeOID:
		return []OID{datum.IntervalOID}
	}
	return nil
}

// rangeBound analyzes an offset in mode RANGE.
func (a *analyzer) rangeBound(w *windowCall, n *pg_query.Node, preceding bool, s *scope, at int32) (expr, *rangeOffset, error) {
	if len(w.order) != 1 {
		return nil, nil, pgerror.Newf(pgerrcode.WindowingError, "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column").At(at)
	}
	e, err := a.expr(n, s)
	if err != nil {
		return nil, nil, err
	}
	key := w.order[0].e.typ()
	t, err := offsetType(key, e.typ())
	if err != nil {
		return nil, nil, pgerror.At(err, at)
	}
	if e, err = a.coerce(e, t, -1, overload.ImplicitCast, syntax.Location(n)); err != nil {
		return nil, nil, err
	}
	if key == datum.TimeOID {
		// Count in microseconds, because time + interval wraps around at midnight, and a frame must not.
		key, t = datum.Int8OID, datum.Int8OID
		if e, err = newCall("microseconds", builtins.Fn1(timePart), true, false, []expr{e}, t); err != nil {
			return nil, nil, err
		}
	}
	r := &rangeOffset{key: &slot{t: key}, offset: &slot{t: t}, zero: datum.ZeroOf(t), desc: w.order[0].desc}
	op := "+"
	if preceding != w.order[0].desc {
		op = "-"
	}
	if r.bound, err = a.binary(op, r.key, r.offset, at); err != nil {
		return nil, nil, err
	}
	order, ok := builtins.OrderOf(key, r.bound.typ())
	if !ok {
		return nil, nil, pgerror.Unsupported("RANGE with an offset for column type %s", datum.TypeName(key)).At(at)
	}
	r.order = order
	return e, r, nil
}

// timePart returns the microseconds of an interval, without its days and months.
func timePart(_ *builtins.Call, v Value) (Value, error) { return datum.Int(v.Interval().Micros), nil }

// offsetType chooses the type of an offset, given the type of the key and the type of the expression that the
// statement has written.
func offsetType(key, have OID) (OID, error) {
	types := rangeOffsetTypes(key)
	if types == nil {
		return 0, pgerror.Newf(pgerrcode.FeatureNotSupported, "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s", datum.TypeName(key))
	}
	wanted := have
	if have == datum.UnknownOID {
		wanted = key
	}
	chosen, matches := OID(0), 0
	for _, t := range types {
		if overload.CanCoerce([]OID{have}, []OID{t}, overload.ImplicitCast) {
			matches++
			if chosen != wanted {
				chosen = t
			}
		}
	}
	switch {
	case matches == 0:
		return 0, pgerror.Newf(pgerrcode.FeatureNotSupported, "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s and offset type %s", datum.TypeName(key), datum.TypeName(have)).
			WithHint("Cast the offset value to an appropriate type.")
	case matches > 1 && chosen != wanted:
		return 0, pgerror.Newf(pgerrcode.FeatureNotSupported, "RANGE with offset PRECEDING/FOLLOWING has multiple interpretations for column type %s and offset type %s", datum.TypeName(key), datum.TypeName(have)).
			WithHint("Cast the offset value to the exact intended type.")
	}
	return chosen, nil
}

func isNaN(t OID, v Value) bool {
	switch t {
	case datum.Float4OID, datum.Float8OID:
		return math.IsNaN(v.Float())
	case datum.NumericOID:
		return v.Numeric().Form == apd.NaN
	}
	return false
}

func infinityOf(t OID, negative bool) Value {
	if t == datum.NumericOID {
		return datum.Numeric(&apd.Decimal{Form: apd.Infinite, Negative: negative})
	}
	if negative {
		return datum.Float(math.Inf(-1))
	}
	return datum.Float(math.Inf(1))
}

// rangeEdge finds the edge of a frame whose bound is an offset in mode RANGE. Nulls are peers of each other, and no
// offset reaches from a null to another value or back.
func (w *window) rangeEdge(b frameBound, offset Value, e *frameEdge, start bool) (int, error) {
	r := b.distance
	if datum.Compare(r.offset.t, offset, r.zero) < 0 || isNaN(r.offset.t, offset) {
		return 0, pgerror.Newf(pgerrcode.InvalidPrecedingOrFollowingSize, "invalid preceding or following size in window function")
	}
	key, err := w.key(w.current)
	switch {
	case err != nil:
		return 0, err
	case key.IsNull() && start:
		return w.peersStart, nil
	case key.IsNull():
		return w.peersEnd, nil
	}
	reached, err := w.reached(r, key, offset, b.preceding, start)
	for ; err == nil && e.at < w.rows.count; e.at++ {
		if key, err = w.key(e.at); err == nil && (key.IsNull() && e.at > w.current || !key.IsNull() && reached(key)) {
			break
		}
	}
	return e.at, err
}

// key returns the value of the ORDER BY key in row i.
func (w *window) key(i int) (Value, error) {
	row, err := w.rows.row(i)
	if err != nil {
		return Value{}, err
	}
	return row[w.by.at[w.keys]], nil
}

// reached returns a function that reports whether a value lies at or beyond the edge of the frame.
func (w *window) reached(r *rangeOffset, key, offset Value, preceding, start bool) (func(Value) bool, error) {
	r.key.value, r.offset.value = key, offset
	bound, err := r.bound.eval(&w.f)
	if err != nil {
		var out *pgerror.Error
		if !errors.As(err, &out) || !strings.HasPrefix(out.Code, "22") {
			return nil, err
		}
		return func(Value) bool { return preceding }, nil // the edge lies beyond all values of the type
	}
	if t := r.bound.typ(); isNaN(t, bound) && !isNaN(r.key.t, key) {
		// An infinite distance from infinity reaches every number.
		bound = infinityOf(t, start != r.desc)
	}
	info := &builtins.Call{Statement: &w.f.run.Statement}
	return func(v Value) bool {
		c := r.order(info, v, bound)
		if r.desc {
			c = -c
		}
		return c > 0 || start && c == 0
	}, nil
}
