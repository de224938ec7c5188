package builtins

import "github.com/walle-log/walle/query/datum"

// countNulls makes num_nulls and num_nonnulls.
func countNulls(null bool) FnN {
	return func(_ *Call, v []Value) (Value, error) {
		n := int64(0)
		for _, x := range v {
			if x.IsNull() == null {
				n++
			}
		}
		return datum.Int(n), nil
	}
}

// overlaps implements (a, b) OVERLAPS (c, d) for times and timestamps. b and d may be intervals, which are then added
// to a and c.
func overlaps(c *Call, v []Value) (Value, error) {
	var ends [4]Value
	for i := range v {
		ends[i] = v[i]
		if c.Types[i] != datum.IntervalOID || v[i].IsNull() {
			continue
		}
		if ends[i-1].IsNull() {
			ends[i] = Value{}
			continue
		}
		us, err := addMoment(c, c.Types[0], ends[i-1].Micros(), v[i].Interval())
		if err != nil {
			return Value{}, err
		}
		ends[i] = datum.Micros(us)
	}
	return overlap(ends), nil
}

// overlap implements OVERLAPS as the SQL standard defines it. A period runs from its lesser end up to its greater end,
// and a period of zero length stands for that instant. A null end makes the result null only if the other ends do not
// decide it.
func overlap(ends [4]Value) Value {
	first, ok1 := period(ends[0], ends[1])
	second, ok2 := period(ends[2], ends[3])
	if !ok1 || !ok2 {
		return Value{}
	}
	less := func(a, b Value) bool { return a.Micros() < b.Micros() }
	if first[0].Micros() == second[0].Micros() {
		if first[1].IsNull() || second[1].IsNull() {
			return Value{}
		}
		return datum.Bool(true)
	}
	if less(second[0], first[0]) {
		first, second = second, first
	}
	switch {
	case first[1].IsNull():
		return Value{}
	case less(second[0], first[1]):
		return datum.Bool(true)
	case second[1].IsNull():
		return Value{}
	}
	return datum.Bool(false)
}

// period sorts the two ends of a period, with a null coming last. ok is false if both ends are null.
func period(a, b Value) (out [2]Value, ok bool) {
	switch {
	case a.IsNull() && b.IsNull():
		return out, false
	case a.IsNull(), !b.IsNull() && b.Micros() < a.Micros():
		a, b = b, a
	}
	return [2]Value{a, b}, true
}

// addMoment adds an interval to a value of type t, by the rules of that type.
func addMoment(c *Call, t OID, us int64, iv datum.Interval) (int64, error) {
	switch t {
	case datum.TimestamptzOID:
		return addZoned(c, us, iv)
	case datum.TimeOID:
		v, err := timePlus(1)(c, datum.Micros(us), datum.IntervalValue(iv))
		return v.Micros(), err
	}
	return addLocal(c, us, iv)
}

func rowFunctions() map[string]any {
	m := map[string]any{
		"pg_num_nulls": countNulls(true), "pg_num_nonnulls": countNulls(false),
		"overlaps_timestamp": FnN(overlaps), "overlaps_time": FnN(overlaps),
		"text_format": FnN(formatText), "text_format_nv": FnN(formatText),
	}
	for _, t := range []string{"timestamptz", "timestamp", "time"} {
		for _, args := range []string{t + ",interval," + t + ",interval", t + "," + t + "," + t + ",interval", t + ",interval," + t + "," + t} {
			m["overlaps("+args+")"] = FnN(overlaps)
		}
	}
	return m
}
