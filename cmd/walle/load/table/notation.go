package table

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// Notations is a set of ways to write numbers, or of ways to write dates.
type Notations uint8

const (
	DecimalPoint Notations = 1 << iota
	DecimalComma
)

// These follow the order of datum.DateOrder.
const (
	MonthFirst Notations = 1 << iota
	DayFirst
	YearFirst
)

func (n Notations) first() int { return bits.TrailingZeros8(uint8(n)) }

// readings holds the meaning of a text in each notation, or "" for a notation in which the text is not valid.
type readings [3]string

func (r readings) valid() (n Notations) {
	for i, meaning := range r {
		if meaning != "" {
			n |= 1 << i
		}
	}
	return n
}

// agree reports whether the text has the same meaning in all the given notations. It is false if the set of notations
// is empty.
func (r readings) agree(among Notations) bool {
	for i, meaning := range r {
		if among&(1<<i) != 0 && meaning != r[among.first()] {
			return false
		}
	}
	return among != 0
}

// notationKind holds what differs between the notations of numbers and those of dates.
type notationKind struct {
	all      Notations
	names    [3]string // the names of the notations, worded to follow "is read" or "is written"
	flag     string
	question string
}

var (
	numbers = &notationKind{DecimalPoint | DecimalComma, [3]string{"with a decimal point", "with a decimal comma"},
		"--decimal", "may have a decimal or a thousands separator. Add --decimal point or --decimal comma"}
	dates = &notationKind{MonthFirst | DayFirst | YearFirst, [3]string{"month first", "day first", "year first"},
		"--date-order", "does not show which number is the day and which the month. Add --date-order dmy, mdy or ymd"}
)

// notation is what is known of the way in which one column of one file is written.
type notation struct {
	kind     *notationKind // nil for a column that has neither numbers nor dates
	possible Notations
	reason   string // why the other notations are ruled out; "" if an option has excluded them
	assumed  bool   // the reason does not come from a value of this column
	weak     bool   // the type is a guess, and the values that give the reason may be lists or codes
}

// errUndecided means that a value has several meanings, but later lines may decide.
var errUndecided = errors.New("undecided")

// choose returns the index of the notation in which a value is to be read.
func (p *pass) choose(column *target, text string, r readings) (int, error) {
	n, valid := &column.notation, r.valid()
	switch {
	case valid == 0:
		return n.possible.first(), nil // the type's input function will report the error
	case valid&n.possible == 0 && n.reason == "":
		return 0, fmt.Errorf("%s is written %s, but %s says otherwise",
			shown(text), n.kind.names[valid.first()], n.kind.flag)
	case valid&n.possible == 0:
		return 0, fmt.Errorf("%s is written %s, but the column is read %s, %s",
			shown(text), n.kind.names[valid.first()], n.kind.names[n.possible.first()], n.reason)
	case n.possible&^valid != 0:
		n.possible, n.reason = n.possible&valid, fmt.Sprintf("like %s in line %d", shown(text), p.line)
		n.weak = p.options.Designed && n.kind == numbers
	}
	if n.weak && valid != n.kind.all && !p.mayBeNoNumber(text) {
		n.weak = false
	}
	if !r.agree(n.possible) {
		if p.surveying {
			return 0, errUndecided
		}
		if !p.assume(column, text, r) {
			return 0, ambiguity{fmt.Errorf("%s %s", shown(text), n.kind.question)}
		}
	}
	usual := n.kind == numbers && n.possible == DecimalPoint && !n.assumed
	if !r.agree(valid) && n.reason != "" && !usual && !column.toldNotation {
		column.toldNotation = true
		p.file.say(fmt.Sprintf("line %d, column %q: %s is read %s, %s",
			p.line, column.Name, shown(text), n.kind.names[n.possible.first()], n.reason))
	}
	return n.possible.first(), nil
}

// mayBeNoNumber reports whether a text may be a list or a code rather than a number. Semicolons between fields suggest
// a decimal comma, and therefore that points separate thousands.
func (p *pass) mayBeNoNumber(text string) bool {
	return listShape.MatchString(text) || p.file.Delimiter != ';' && dottedShape.MatchString(text)
}

// assume decides the notation of a column whose own values are ambiguous.
//
// First, the other columns decide if they all agree. A column whose own notation is a guess does not count. Other
// columns also cannot make the point in a value such as 1.234 a thousands separator, unless this column has integers.
// Files with decimal commas in their prices often have decimal points in their coordinates.
//
// Failing that, a point is a decimal point in JSON and in comma-separated files, unless the column has integers or
// another column's guess contradicts it.
func (p *pass) assume(column *target, text string, r readings) bool {
	n := &column.notation
	common, reason := n.kind.all, ""
	for i := range p.columns {
		if other := &p.columns[i]; other.notation.kind == n.kind && !other.notation.assumed &&
			!other.notation.weak {
			if common&^other.notation.possible != 0 {
				reason = fmt.Sprintf("%s of column %q", other.notation.reason, other.Name)
			}
			common &= other.notation.possible
		}
	}
	pointIsUsual := strings.Contains(text, ".") && (p.file.Format != Delimited || p.file.Delimiter == ',')
	doubted := slices.ContainsFunc(p.columns, func(t target) bool {
		return t.notation.weak && t.notation.possible == DecimalComma
	})
	if common == n.kind.all && n.kind == numbers && pointIsUsual && !doubted && !column.integer() {
		common, reason = DecimalPoint, "as is usual in this format. --decimal comma changes that"
	}
	pointAsThousands := n.kind == numbers && common == DecimalComma && strings.Contains(text, ".") && !column.integer()
	if !r.agree(common) || pointAsThousands {
		return false
	}
	n.possible, n.reason, n.assumed = common, reason, true
	return true
}
