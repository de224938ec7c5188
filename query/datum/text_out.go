package datum

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// AppendText appends the text form of v, which must not be null, to buf.
func (c *Codec) AppendText(buf []byte, typ OID, v Value) []byte {
	switch v.kind {
	case KindInt:
		return c.appendIntText(buf, typ, v.num)
	case KindString:
		return c.appendStringText(buf, typ, v.Str())
	case KindTime:
		return c.appendTimeText(buf, typ, v.num)
	case KindBool:
		if v.num != 0 {
			return append(buf, 't')
		}
		return append(buf, 'f')
	case KindFloat:
		return appendFloat(buf, typ, v.Float(), c.style.FloatDigits)
	case KindNumeric:
		return appendNumeric(buf, v.Numeric())
	case KindInterval:
		return c.style.appendInterval(buf, v.Interval())
	case KindArray:
		return c.appendArray(buf, typ, v.Array())
	case KindRecord:
		return c.appendRecord(buf, v.Record())
	case KindJSON:
		return appendJSONB(buf, v)
	}
	return buf
}

// Text is AppendText as a string.
func (c *Codec) Text(typ OID, v Value) string {
	if v.kind == KindString && isTextual(typ) {
		return v.Str()
	}
	return string(c.AppendText(nil, typ, v))
}

func isTextual(typ OID) bool {
	switch typ {
	case ByteaOID, UUIDOID, CharOID, InetOID, CIDROID:
		return false
	}
	return true
}

func (c *Codec) appendIntText(buf []byte, typ OID, n int64) []byte {
	switch {
	case typ == Int8OID || typ == Int4OID:
		return strconv.AppendInt(buf, n, 10)
	case typ == PgLsnOID:
		return fmt.Appendf(buf, "%X/%X", uint64(n)>>32, uint64(n)&math.MaxUint32)
	case IsReg(typ):
		if n == 0 && !isOperator(typ) {
			return append(buf, '-')
		}
		if c.names != nil {
			if name, ok := c.names.ObjectName(typ, OID(n)); ok {
				return append(buf, name...)
			}
		}
	}
	return strconv.AppendInt(buf, n, 10)
}

func (c *Codec) appendStringText(buf []byte, typ OID, s string) []byte {
	switch typ {
	case ByteaOID:
		return appendBytea(buf, s, c.style.ByteaEscape)
	case InetOID, CIDROID:
		return appendInet(buf, typ, String(s).Inet())
	case UUIDOID:
		return appendUUID(buf, s)
	case CharOID:
		if len(s) == 1 && s[0] >= 0x80 {
			return append(buf, '\\', '0'+s[0]>>6, '0'+s[0]>>3&7, '0'+s[0]&7)
		}
	}
	return append(buf, s...)
}

func appendUUID(buf []byte, s string) []byte {
	for i := range len(s) {
		if i == 4 || i == 6 || i == 8 || i == 10 {
			buf = append(buf, '-')
		}
		buf = append(buf, hexDigits[s[i]>>4], hexDigits[s[i]&15])
	}
	return buf
}

func (c *Codec) appendTimeText(buf []byte, typ OID, n int64) []byte {
	switch typ {
	case TimestampOID:
		return c.style.appendTimestamp(buf, n)
	case DateOID:
		return c.style.appendDate(buf, n)
	case TimeOID:
		return appendTime(buf, n)
	}
	return c.appendTimestamptz(buf, n)
}

// appendFloat prints the shortest text that parses back to f. The parameter extra is the setting extra_float_digits. If
// it is at most 0, appendFloat instead rounds f to 15+extra significant digits, or 6+extra for a float4.
func appendFloat(buf []byte, typ OID, f float64, extra int) []byte {
	bits, digits := 64, 15
	if typ == Float4OID {
		bits, digits = 32, 6
	}
	switch {
	case math.IsNaN(f):
		return append(buf, "NaN"...)
	case math.IsInf(f, 1):
		return append(buf, "Infinity"...)
	case math.IsInf(f, -1):
		return append(buf, "-Infinity"...)
	case extra <= 0:
		return strconv.AppendFloat(buf, f, 'g', max(digits+extra, 1), bits)
	}
	// As with C's %g, exponents have two digits at least, and are used below 1e-4 and from 1e15 (1e6 for float4).
	sci := strconv.FormatFloat(f, 'e', -1, bits)
	if bits == 32 {
		sci = clearly(float32(f), sci)
	}
	exp, err := strconv.Atoi(sci[strings.IndexByte(sci, 'e')+1:])
	if err != nil {
		panic(err) // FormatFloat always writes an exponent
	}
	if exp >= -4 && exp < digits {
		return strconv.AppendFloat(buf, f, 'f', -1, bits)
	}
	return append(buf, sci...)
}

// The function clearly adds digits to the shortest text of f if that text lies exactly halfway between f and the next
// float. Such a text parses to f only by the rule that ties round to even, and PostgreSQL does not rely on that rule.
func clearly(f float32, text string) string {
	for {
		v, err := strconv.ParseFloat(text, 64)
		up, down := math.Nextafter32(f, math.MaxFloat32), math.Nextafter32(f, -math.MaxFloat32)
		if err != nil || v != (float64(f)+float64(up))/2 && v != (float64(f)+float64(down))/2 {
			return text
		}
		places := 1
		if point := strings.IndexByte(text, '.'); point >= 0 {
			places = strings.IndexByte(text, 'e') - point
		}
		text = strconv.FormatFloat(float64(f), 'e', places, 32)
	}
}

// sqlTypeNames are the names that differ from those in pg_type.
var sqlTypeNames = map[OID]string{
	BoolOID:        "boolean",
	CharOID:        `"char"`,
	Int2OID:        "smallint",
	Int4OID:        "integer",
	Int8OID:        "bigint",
	Float4OID:      "real",
	Float8OID:      "double precision",
	BPCharOID:      "character",
	VarcharOID:     "character varying",
	TimeOID:        "time without time zone",
	TimetzOID:      "time with time zone",
	TimestampOID:   "timestamp without time zone",
	TimestamptzOID: "timestamp with time zone",
	AnyOID:         `"any"`,
	1562:           "bit varying",
}

// TypeName is format_type without a modifier: "integer", "timestamp with time zone" …
func TypeName(typ OID) string {
	if name, ok := sqlTypeNames[typ]; ok {
		return name
	}
	t := TypeInfo(typ)
	switch {
	case t == nil:
		return "???"
	case t.IsArray() && t.Storage != 'p': // int2vector and oidvector have names of their own
		return TypeName(OID(t.Elem)) + "[]"
	}
	if t.Schema != "" {
		return t.Schema + "." + t.Name
	}
	return t.Name
}
