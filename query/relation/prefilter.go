package relation

import (
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// Prefilter is a condition on one column, as simple as most filters over streams are. A relation that
// stores its rows in another form applies it before it makes values of a row, and skips the rows that fail.
type Prefilter struct {
	Column int
	Kind   PrefilterKind
	N      int64 // the divisor of PrefilterRemainder, the position of PrefilterByte
	Op     Comparison
	Value  int64
	Text   string                 // for PrefilterWhole and PrefilterExcerpt
	Test   func(datum.Value) bool // for PrefilterTest; any goroutine may call it
}

// PrefilterKind says what of a column is compared.
type PrefilterKind uint8

const (
	PrefilterNumber    PrefilterKind = iota // a whole number, or a timestamp's
	PrefilterRemainder                      // of a whole number
	PrefilterLength                         // of a bytea
	PrefilterByte                           // of a bytea that is long enough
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
	return p.N >= int64(len(v.Str())) || p.Passes(int64(v.Str()[p.N])) // the reader reports a position beyond the end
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
