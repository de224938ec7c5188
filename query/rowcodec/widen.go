package rowcodec

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
)

// Widens reports whether a column can change to a new type without reading its rows. That holds if every possible
// value of the column is also a value of the new type, and PostgreSQL's conversion would leave it unchanged.
func Widens(c *state.Column, to datum.OID, typmod int32) bool {
	from := datum.OID(c.Type)
	noShorter := typmod < 0 || 0 <= c.Typmod && c.Typmod <= typmod
	isText := func(t datum.OID) bool { return t == datum.TextOID || t == datum.VarcharOID }
	switch {
	case from == to && c.Typmod == typmod:
		return true
	case datum.IsInteger(from) && datum.IsInteger(to):
		return datum.TypeSize(from) < datum.TypeSize(to)
	case isText(from) && isText(to):
		return noShorter
	case from != to:
		return false
	}
	switch cmp.Or(datum.ElemType(from), from) {
	case datum.VarcharOID:
		return noShorter
	case datum.TimeOID, datum.TimestampOID, datum.TimestamptzOID:
		return noShorter || typmod == timeDigitsMax
	case datum.NumericOID:
		return widensNumeric(c, typmod)
	}
	return false
}

const timeDigitsMax = 6

func widensNumeric(c *state.Column, typmod int32) bool {
	isArray := datum.OID(c.Type) != datum.NumericOID
	switch {
	case c.Typmod < 0:
		return false
	case typmod < 0: // each value then shows the scale with which it is stored
		return !isArray && !isNarrowed(c)
	}
	precision, scale := datum.NumericTypmod(c.Typmod)
	newPrecision, newScale := datum.NumericTypmod(typmod)
	return newPrecision-newScale >= precision-scale && (newScale == scale || newScale > scale && !isArray)
}

// Widen gives a column a type for which Widens is true.
func Widen(c *state.Column, to datum.OID, typmod int32) error {
	d := c.Current()
	d.Type, d.Typmod = uint32(to), typmod
	c.Redefine(d)
	if !MayRound(to) || c.Default == nil {
		return nil
	}
	// The text of a default may have digits that the former type has rounded away.
	text, _, _ := strings.Cut(strings.TrimPrefix(c.DefaultText, "'"), "'")
	v, err := datum.NewCodec(datum.DefaultStyle(), nil).ParseText(to, text)
	if err == nil && typmod >= 0 {
		v, err = datum.Fit(v, to, typmod, false)
	}
	if err == nil {
		c.Default, err = AppendValue(nil, c, v)
	}
	return err
}

// MayRound reports whether a type has a modifier that rounds values, and that ALTER can widen.
func MayRound(t datum.OID) bool {
	switch cmp.Or(datum.ElemType(t), t) {
	case datum.NumericOID, datum.TimeOID, datum.TimestampOID, datum.TimestamptzOID:
		return true
	}
	return false
}

// AppendValue appends the stored form of v, a non-null value of column c. A key uses the same form.
func AppendValue(buf []byte, c *state.Column, v datum.Value) ([]byte, error) {
	start := len(buf)
	buf, err := datum.AppendStored(buf, datum.OID(c.Type), v)
	if err == nil && len(c.Former) > 0 && isNarrowed(c) {
		buf = append(buf[:start], narrow(c, buf[start:])...)
	}
	return buf, err
}

// ReadValue is the inverse of AppendValue.
func ReadValue(c *state.Column, stored []byte) (datum.Value, error) {
	return new(datum.StoredReader).Read(datum.OID(c.Type), binaryForm(c, stored))
}

// binaryForm returns a stored value in PostgreSQL's binary form for the current type of c.
func binaryForm(c *state.Column, stored []byte) []byte {
	if isNarrowed(c) {
		return appendWidened(nil, c, stored)
	}
	return stored
}

// isNarrowed reports whether the stored form of c's values differs from the binary form of its current type.
func isNarrowed(c *state.Column) bool {
	if len(c.Former) == 0 {
		return false
	}
	if t := datum.OID(c.Type); t != datum.NumericOID {
		return datum.IsInteger(t) && c.Type != c.Former[0].Type
	}
	return c.Typmod >= 0 && shownScale(c.Typmod) != shownScale(c.Former[0].Typmod)
}

func shownScale(typmod int32) int {
	_, scale := datum.NumericTypmod(typmod)
	return max(scale, 0)
}

// The binary form of a numeric consists of words of two bytes. Its digits are in base 10,000.
//
//	| count of digits | weight of the first | sign | scale | digit | digit | …
const weightAt, signAt, scaleAt, digitsAt = 2, 4, 6, 8

func isFinite(numeric []byte) bool { return len(numeric) >= digitsAt && numeric[signAt] < 0xC0 }

// narrow converts the binary form of a value to its stored form, in place. The stored form is the shortest integer, or
// the lowest scale, that holds the value, but never shorter or lower than in the type with which the column was
// created. A value thus has the same bytes under every type that the column has had. Keys and retries rely on that.
func narrow(c *state.Column, value []byte) []byte {
	first := c.First()
	if datum.OID(c.Type) == datum.NumericOID {
		if isFinite(value) {
			binary.BigEndian.PutUint16(value[scaleAt:], uint16(max(shownScale(first.Typmod), decimals(value))))
		}
		return value
	}
	for len(value) > int(datum.TypeSize(datum.OID(first.Type))) && signed(value[len(value)/2:]) == signed(value) {
		value = value[len(value)/2:]
	}
	return value
}

// decimals returns how many digits a finite numeric needs after its point. The result may be negative.
func decimals(numeric []byte) int {
	digits := numeric[digitsAt:]
	if len(digits) == 0 {
		return 0
	}
	n := 4 * (len(digits)/2 - 1 - int(signed(numeric[weightAt:signAt])))
	for last := signed(digits[len(digits)-2:]); last > 0 && last%10 == 0; last /= 10 {
		n--
	}
	return n
}

// signed reads a big-endian integer of one to eight bytes.
func signed(b []byte) int64 {
	n := int64(int8(b[0]))
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return n
}

// appendWidened undoes narrow. A value that is malformed, or of a later and wider type, stays as it is.
func appendWidened(buf []byte, c *state.Column, stored []byte) []byte {
	if datum.OID(c.Type) == datum.NumericOID {
		buf = append(buf, stored...)
		if value := buf[len(buf)-len(stored):]; isFinite(value) {
			scale := value[scaleAt:]
			binary.BigEndian.PutUint16(scale, max(binary.BigEndian.Uint16(scale), uint16(shownScale(c.Typmod))))
		}
		return buf
	}
	if len(stored) == 2 || len(stored) == 4 {
		for range integerSize(c) - len(stored) {
			buf = append(buf, byte(int8(stored[0])>>7))
		}
	}
	return append(buf, stored...)
}

// integerSize returns the size of c's type if that is an integer, and otherwise 0.
func integerSize(c *state.Column) int {
	switch datum.OID(c.Type) {
	case datum.Int2OID:
		return 2
	case datum.Int4OID:
		return 4
	case datum.Int8OID:
		return 8
	}
	return 0
}
