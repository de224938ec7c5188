package relation

import (
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// Prefilter is a simple condition on one column, of the kinds that are most common in filters over streams. A relation
// applies it to the stored form of a row, and skips a row that fails without decoding it.
type Prefilter struct {
	Column int
	Kind   PrefilterKind
	N      int64 // the divisor of PrefilterRemainder, the position of PrefilterByte
	Op     Comparison
	Value  int64
	Text   string                 // for PrefilterWhole and PrefilterExcerpt
	Test   func(datum.Value) bool // for PrefilterTest; any goroutine may call it
}

// PrefilterKind says which property of a column's value is compared.
type PrefilterKind uint8

const (
	PrefilterNumber    PrefilterKind = iota // an integer, or the microseconds of a timestamp
	PrefilterRemainder                      // the remainder of an integer, divided by N
	PrefilterLength                         // the length of a bytea
	PrefilterByte                           // byte N of a bytea that is long enough
	PrefilterWhole                          // a text, bytea or uuid; Op is Equal
	PrefilterExcerpt                        // a jsonb, whose printed form must have Text somewhere
	PrefilterTest                           // any value of a declared column, null included
)

// Comparison is an operator that compares a number with Prefilter.Value.
type Comparison uint8

const (
	Equal Comparison = iota
	Unequal
	Less
	LessEqual
	Greater
	GreaterEqual
)

// Admits says whether a row with such a value of the column may satisfy the condition.
func (p *Prefilter) Admits(v datum.Value) bool {
	switch {
	case p.Kind == PrefilterTest:
		return p.Test(v)
	case v.IsNull():
		return false
	case p.Kind == PrefilterNumber:
		return p.Passes(v.Int())
	case p.Kind == PrefilterWhole:
		return v.Str() == p.Text
	case p.Kind == PrefilterExcerpt:
		text, printed := v.JSONText()
		return !printed || strings.Contains(text, p.Text)
	case p.Kind == PrefilterRemainder:
		return p.Passes(v.Int() % p.N)
	case p.Kind == PrefilterLength:
		return p.Passes(int64(len(v.Str())))
	}
	// Let a value that is too short pass, so that the condition raises the error.
	return p.N >= int64(len(v.Str())) || p.Passes(int64(v.Str()[p.N]))
}

// Passes says whether a row with such a number satisfies the condition.
func (p *Prefilter) Passes(n int64) bool {
	switch p.Op {
	case Equal:
		return n == p.Value
	case Unequal:
		return n != p.Value
	case Less:
		return n < p.Value
	case LessEqual:
		return n <= p.Value
	case Greater:
		return n > p.Value
	}
	return n >= p.Value
}
