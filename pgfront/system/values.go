package system

import (
	"time"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// column is a column of a relation of schema walle.
func column(name string, typ query.OID) relation.Column {
	return relation.Column{Name: name, Type: typ}
}

func text(name string) relation.Column { return column(name, datum.TextOID) }

func bigint(name string) relation.Column { return column(name, datum.Int8OID) }

func number[N ~int | ~int64 | ~uint64](n N) query.Value { return datum.Int(int64(n)) }

func milliseconds(d time.Duration) query.Value { return datum.Int(d.Milliseconds()) }

func exactMilliseconds(d time.Duration) query.Value {
	return datum.Float(float64(d) / float64(time.Millisecond))
}

// limit returns a limit of a stream as a value, or null if the stream has no such limit.
func limit(n int64) query.Value {
	if n == 0 {
		return datum.Null
	}
	return datum.Int(n)
}

// textOrNull returns a text as a value, or null if it is empty.
func textOrNull(text string) query.Value {
	if text == "" {
		return datum.Null
	}
	return datum.String(text)
}
