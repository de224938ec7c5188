package table

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// appendValue appends the binary form of a cell that is not null.
func (p *pass) appendValue(buf []byte, column *target, from cell) ([]byte, error) {
	if p.file.whole.binary {
		return append(buf, from.text...), nil
	}
	v, err := p.value(column, from)
	if err == nil && column.Typmod >= 0 {
		v, err = datum.Fit(v, column.Type, column.Typmod, false)
	}
	if err != nil {
		return nil, plain(err)
	}
	return p.utc[0].AppendBinary(buf, column.Type, v)
}

func (p *pass) value(column *target, from cell) (datum.Value, error) {
	text := from.text
	if !column.verbatim && !(isJSON(column.Type) && (from.quoted || from.json != nil)) {
		text = strings.TrimSpace(text)
	}
	switch column.notation.kind {
	case numbers:
		return p.number(column, text, from.json != nil && from.json.IsNumber())
	case dates:
		return p.date(column, text)
	}
	switch cmp.Or(column.element, column.Type) {
	case datum.TimeOID:
		return p.timeOfDay(column, text)
	case datum.IntervalOID:
		return p.interval(column, text)
	}
	return p.local[0].ParseArgument(column.Type, text)
}

// number reads a number. An integer may be written as 12.0 or 1.2e1.
func (p *pass) number(column *target, text string, isPlain bool) (datum.Value, error) {
	written := text
	if !isPlain && !allDigits(strings.TrimPrefix(text, "-")) {
		r := readNumber(text)
		chosen, err := p.choose(column, text, r)
		if err != nil {
			return datum.Null, err
		}
		if r[chosen] != "" {
			text = r[chosen]
		}
	}
	if column.integer() && strings.ContainsAny(text, ".eE") {
		if d, err := datum.ParseNumeric(text); err == nil {
			if datum.MinScale(d) > 0 {
				return datum.Null, fmt.Errorf("%s is not a whole number", shown(written))
			}
			text = datum.FormatNumeric(datum.TruncNumeric(d, 0))
		}
	}
	return p.utc[0].ParseText(column.Type, text)
}

// date reads a date, a timestamp, or an array of them.
func (p *pass) date(column *target, written string) (datum.Value, error) {
	text, err := plainOffsets(written)
	if err = cmp.Or(err, checkDate(written)); err != nil {
		return datum.Null, err
	}
	r := p.local.read(column.Type, text)
	conventional := column.notation.possible&r.valid()&DayFirst != 0 && !yearFirst(text) && namedMonth.MatchString(text)
	if conventional && column.dayBeforeYear {
		return p.parseWhole(column, DayFirst.first(), text)
	}
	order, err := p.choose(column, written, r)
	if conventional && err != nil && err != errUndecided {
		order, err, column.dayBeforeYear = DayFirst.first(), nil, true
	}
	if err != nil {
		return datum.Null, err
	}
	return p.parseWhole(column, order, text)
}

// timeOfDay reads a time, or an array of them.
func (p *pass) timeOfDay(column *target, written string) (datum.Value, error) {
	text, err := plainOffsets(written)
	if err != nil {
		return datum.Null, err
	}
	return p.parseWhole(column, 0, text)
}

// parseWhole reads dates or times. PostgreSQL would drop any part of the text that the column's type cannot hold, but
// parseWhole returns an error instead.
func (p *pass) parseWhole(column *target, order int, text string) (datum.Value, error) {
	if p.options.YearsFrom != 0 && datum.IsMoment(column.Type) {
		text = withCentury(p.utc[order], text, p.options.YearsFrom)
	}
	v, err := p.local[order].ParseArgument(column.Type, text)
	if err != nil {
		return v, err
	}
	if column.element == 0 {
		return v, p.checkWhole(column, order, text, v)
	}
	texts, err := p.utc[order].ParseText(datum.TextArrayOID, text)
	if err != nil {
		return v, err
	}
	for i, element := range v.Array().Elems {
		if !element.IsNull() {
			err = cmp.Or(err, p.checkWhole(column, order, texts.Array().Elems[i].Str(), element))
		}
	}
	return v, err
}

// checkWhole returns an error if the value v lacks information that its text has, or has a century that the text does
// not show.
func (p *pass) checkWhole(column *target, order int, text string, v datum.Value) error {
	t := cmp.Or(column.element, column.Type)
	if part := lostPart(p.utc[order], t, text, v.Micros()); part != "" {
		return fmt.Errorf("%s has %s that type %s would lose", shown(text), part, datum.TypeName(t))
	}
	if t == datum.TimeOID {
		return nil
	}
	return p.checkCentury(order, t, text, v)
}
