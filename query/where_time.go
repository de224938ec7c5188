package query

import (
	"strings"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// clock is an expression that shows a timestamptz column in the session's time zone, perhaps rounded down: a cast to
// date or timestamp, or date_trunc.
type clock struct {
	column *column       // nil if the expression is not a clock
	unit   time.Duration // the most time that the rounding can remove
}

const day = 24 * time.Hour

// truncations maps the units of date_trunc to their greatest lengths. The longer units include an extra day, to allow
// for a change of the zone's offset.
var truncations = map[string]time.Duration{
	"second": time.Second, "minute": time.Minute, "hour": time.Hour, "day": day,
	"week": 8 * day, "month": 32 * day, "quarter": 93 * day, "year": 367 * day,
}

func clockOf(e expr) (c clock) {
	switch e := e.(type) {
	case *call1:
		if e.typ() == datum.DateOID && e.name == "date" {
			c = clock{bareColumn(e.arg), day}
		} else if e.typ() == datum.TimestampOID && e.name == datum.TypeName(datum.TimestampOID) {
			c = clock{bareColumn(e.arg), 0}
		}
	case *callN:
		if e.name != "date_trunc" || len(e.args) != 2 {
			break
		}
		if name, ok := e.args[0].(*constant); ok {
			if unit, ok := truncations[strings.ToLower(name.value.Str())]; ok {
				c = clock{bareColumn(e.args[1]), unit}
			}
		}
	}
	if c.column == nil || c.column.t != datum.TimestamptzOID {
		return clock{}
	}
	return c
}

// timesOf returns a span with all times that satisfy a comparison with v.
func timesOf(c comparison, v Value, r *run) relation.Span {
	at, shown := r.Zoned(c.t, v).Int(), clockOf(c.operand)
	if shown.column == nil {
		return spanOf(c.op, at)
	}
	span := relation.FullSpan()
	if at < span.From/2 || at > span.To/2 { // the sums below would overflow
		return span
	}
	first, last := at, at+shown.unit.Microseconds()
	// A date equals the whole day, so < and > exclude all of it.
	if c.t == datum.DateOID && c.operand.typ() == datum.DateOID {
		if c.op == "<" {
			last = first
		} else if c.op == ">" {
			first = last
		}
	}
	shift := offsetChange(datum.TimeOf(at).In(r.Codec.Style().Location)).Microseconds()
	if c.op[0] != '<' {
		span.From = first - shift
	}
	if c.op[0] != '>' {
		span.To = last + shift
	}
	return span
}

// offsetChange returns by how much the clocks of t's zone are moved within two days of t. Local times near such a change
// are ambiguous, and a day does not have 24 hours.
func offsetChange(t time.Time) time.Duration {
	_, before := t.Add(-2 * day).Zone()
	_, after := t.Add(2 * day).Zone()
	return (time.Duration(after-before) * time.Second).Abs()
}
