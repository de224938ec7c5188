package table

import (
	"fmt"
	"regexp"

	"github.com/walle-log/walle/query/datum"
)

var (
	// splitNumber matches what PostgreSQL takes for two numbers: it reads 1,5 hours as a day and five hours.
	splitNumber  = regexp.MustCompile(`\d[,']\d|\d \d{3}( |$)`)
	decimalComma = regexp.MustCompile(`(\d),(\d)`)
	// pointGroup matches a point that separates thousands if the decimal separator is a comma.
	pointGroup = regexp.MustCompile(`(^|[ -])[1-9]\d{0,2}\.\d{3}\b`)
)

// interval reads an interval, or an array of them.
func (p *pass) interval(column *target, written string) (datum.Value, error) {
	text, commas := written, p.options.Decimal == DecimalComma && column.element == 0
	if commas {
		text = decimalComma.ReplaceAllString(text, "$1.$2")
	}
	texts := []datum.Value{datum.String(text)}
	if column.element != 0 {
		array, err := p.utc[0].ParseText(datum.TextArrayOID, text)
		if err != nil {
			return array, err
		}
		texts = array.Array().Elems
	}
	for _, t := range texts {
		if !t.IsNull() && splitNumber.MatchString(t.Str()) || commas && pointGroup.MatchString(written) {
			return datum.Null, fmt.Errorf("%s has a separator within a number. An interval may have a decimal comma "+
				"with --decimal comma, but no thousands separator", shown(written))
		}
	}
	return p.local[0].ParseText(column.Type, text)
}
