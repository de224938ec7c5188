package datum

import (
	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/internal/borrowed"
)

// ColumnInput parses many values of one type, as COPY does. It returns the same results as Codec.ParseModified, but
// allocates nothing for common values. A value is therefore valid only until the next call, and only while its input
// is unchanged.
type ColumnInput struct {
	codec  *Codec
	typ    OID
	typmod int32
	format int16

	input     borrowed.Loan
	number    *apd.Decimal
	document  *jsonText
	reprinter jsonReprinter
}

// NewColumnInput returns a reader of values in a format. In the text format, they must be valid UTF-8.
func (c *Codec) NewColumnInput(t OID, typmod int32, format int16) *ColumnInput {
	return &ColumnInput{codec: c, typ: t, typmod: typmod, format: format, number: new(apd.Decimal), document: new(jsonText)}
}

// Read reads a value that is not null.
func (in *ColumnInput) Read(data []byte) (v Value, err error) {
	if borrowed.Checked {
		in.overwrite()
		data = in.input.Lend(data)
	}
	var ok bool
	if in.format == TextFormat {
		v, ok = in.usualText(Bytes(data).Str())
	} else {
		v, ok = in.usualBinary(data)
	}
	switch {
	case ok && in.typmod < 0:
		return v, nil
	case ok:
		return in.codec.Fit(v, in.typ, in.typmod, false)
	}
	return in.codec.ParseModified(in.typ, in.typmod, in.format, data)
}

// overwrite fills the reused parts of the previous value with garbage, as borrowed.Reuse does for bytes. That exposes
// a caller that keeps the value too long.
func (in *ColumnInput) overwrite() {
	in.number.SetInt64(-0xfdfdfdfd)
	*in.document = jsonText{text: "\xfd"}
	in.number, in.document = new(apd.Decimal), new(jsonText)
}

func (in *ColumnInput) usualText(s string) (v Value, ok bool) {
	switch in.typ {
	case TextOID, VarcharOID, BPCharOID:
		return String(s), true
	case Int8OID:
		return shortInt(s, 18)
	case Int4OID:
		return shortInt(s, 9)
	case Int2OID:
		return shortInt(s, 4)
	case NumericOID:
		return Numeric(in.number), setSmallNumeric(in.number, s)
	case DateOID, TimestampOID, TimestamptzOID:
		return in.codec.parseISO(in.typ, s)
	case JSONBOID:
		printed, ok := in.reprinter.reprint(s)
		*in.document = jsonText{}
		return in.document.set(Bytes(printed).Str()), ok
	}
	return Null, false
}

func (in *ColumnInput) usualBinary(data []byte) (v Value, ok bool) {
	switch in.typ {
	case TextOID, VarcharOID, BPCharOID:
		return Bytes(data), in.codec.Client == nil && ValidText(data) == nil
	case ByteaOID:
		return Bytes(data), true
	case UUIDOID:
		return Bytes(data), len(data) == 16
	case NumericOID:
		*in.number = apd.Decimal{}
		return Numeric(in.number), parseSmallNumericBinary(in.number, data)
	case JSONBOID:
		if in.codec.Client == nil && len(data) > 0 && data[0] == 1 && ValidText(data[1:]) == nil {
			return in.usualText(Bytes(data[1:]).Str())
		}
	}
	return Null, false
}

// shortInt parses an integer with an optional minus sign. The parameter digits limits the number of its digits.
func shortInt(s string, digits int) (v Value, ok bool) {
	n, sign := int64(0), int64(1)
	if s != "" && s[0] == '-' {
		s, sign = s[1:], -1
	}
	if s == "" || len(s) > digits {
		return Null, false
	}
	for i := range len(s) {
		if !isDigit(s[i]) {
			return Null, false
		}
		n = 10*n + int64(s[i]-'0')
	}
	return Int(sign * n), true
}
