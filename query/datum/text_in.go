package datum

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/query/pgerror"
)

// ValidText checks that data may be a text in UTF-8.
func ValidText(data []byte) error {
	if bytes.IndexByte(data, 0) < 0 && utf8.Valid(data) {
		return nil
	}
	_, rest, err := CutText(data)
	if err == nil {
		err = invalidUTF8(rest)
	}
	return err
}

// CutText is like ValidText for a chunk of a longer text. It returns the valid prefix of data. If data ends within a
// character, rest holds that character's bytes.
func CutText(data []byte) (text, rest []byte, err error) {
	n := validPrefix(data)
	text, rest = data[:n], data[n:]
	switch {
	case len(rest) == 0:
		return text, nil, nil
	case len(rest) < announced(rest[0]):
		return text, rest, nil
	}
	return text, nil, invalidUTF8(rest)
}

// validPrefix returns the length of the longest prefix of data that is valid text.
func validPrefix(data []byte) int {
	if zero := bytes.IndexByte(data, 0); zero >= 0 {
		data = data[:zero]
	}
	for cut := 0; cut < utf8.UTFMax && cut <= len(data); cut++ { // a part of a text may end within a character
		if utf8.Valid(data[:len(data)-cut]) {
			return len(data) - cut
		}
	}
	for i := 0; ; {
		r, n := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && n <= 1 {
			return i
		}
		i += n
	}
}

// announced returns the length of the UTF-8 character whose first byte is c.
func announced(c byte) int {
	switch {
	case c&0xe0 == 0xc0:
		return 2
	case c&0xf0 == 0xe0:
		return 3
	case c&0xf8 == 0xf0:
		return 4
	}
	return 1
}

// invalidUTF8 returns the error for an invalid character. Like PostgreSQL, it shows as many bytes as the first byte
// announces.
func invalidUTF8(data []byte) error {
	character := data[:min(announced(data[0]), len(data))]
	return pgerror.Newf(pgerrcode.CharacterNotInRepertoire, "invalid byte sequence for encoding \"UTF8\": %s", byteSequence(character))
}

// ParseText is the input function of a type.
func (c *Codec) ParseText(typ OID, s string) (Value, error) {
	switch typ {
	case TextOID, VarcharOID, BPCharOID, UnknownOID, CstringOID:
		return String(s), nil
	case NameOID:
		return String(TruncateName(s)), nil
	case CharOID:
		return ParseChar(s), nil
	case BoolOID:
		return parseBool(s)
	case Int2OID, Int4OID, Int8OID:
		return ParseInt(typ, s)
	case OIDOID, XidOID, CidOID:
		return parseOID(typ, s)
	case Float4OID, Float8OID:
		return ParseFloat(typ, s)
	case NumericOID:
		d, err := ParseNumeric(s)
		return wrap(Numeric, d, err)
	case ByteaOID:
		b, err := ParseBytea(s)
		return wrap(String, b, err)
	}
	return c.parseOther(typ, s)
}

func (c *Codec) parseOther(typ OID, s string) (Value, error) {
	switch typ {
	case TimestampOID:
		us, err := c.ParseTimestamp(s)
		return wrap(Micros, us, err)
	case TimestamptzOID:
		us, err := c.ParseTimestamptz(s)
		return wrap(Micros, us, err)
	case DateOID:
		days, err := c.ParseDate(s)
		return wrap(Days, days, err)
	case TimeOID:
		us, err := c.ParseTime(s)
		return wrap(Micros, us, err)
	case IntervalOID:
		iv, err := c.ParseInterval(s, IntervalFields{})
		return wrap(IntervalValue, iv, err)
	case InetOID, CIDROID:
		return parseInet(typ, s)
	case UUIDOID:
		return parseUUID(s)
	case JSONOID:
		if err := validJSON(s); err != nil {
			return Null, err
		}
		return String(s), nil
	case JSONBOID:
		j, err := parseJSON(s, c.Room)
		return wrap(JSONValue, j, err)
	case JSONPathOID:
		return c.pathValue(s)
	case PgLsnOID:
		return parseLSN(s)
	case Int2VectorOID, OIDVectorOID:
		return c.parseVector(typ, s)
	case VoidOID:
		return String(""), nil
	}
	t := TypeInfo(typ)
	switch {
	case IsReg(typ):
		return c.parseReg(typ, s)
	case t != nil && t.IsArray():
		return c.parseArray(OID(t.Elem), -1, s)
	case t != nil && t.Kind == 'p':
		return Null, pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot accept a value of type %s", TypeName(typ))
	}
	return Null, pgerror.Unsupported("type %s", TypeName(typ))
}

// wrap makes a value from the result of a parser.
func wrap[T any](value func(T) Value, v T, err error) (Value, error) {
	if err != nil {
		return Null, err
	}
	return value(v), nil
}

// NameLen is how long a name may be, in bytes.
const NameLen = pgname.MaxLen

// TruncateName cuts an identifier to NameLen.
func TruncateName(s string) string { return CutName(s, NameLen) }

// CutName cuts an identifier to n bytes at most, at a character's end.
func CutName(s string, n int) string { return pgname.Cut(s, n) }

// ParseChar reads a "char", which is either one byte, or a backslash followed by three octal digits.
func ParseChar(s string) Value {
	if len(s) == 4 && s[0] == '\\' {
		if n, err := strconv.ParseUint(s[1:], 8, 8); err == nil {
			return String(string([]byte{byte(n)}))
		}
	}
	return String(s[:min(1, len(s))])
}

func parseBool(s string) (Value, error) {
	switch strings.ToLower(strings.TrimSpace(s)) {
	case "t", "tr", "tru", "true", "y", "ye", "yes", "on", "1":
		return Bool(true), nil
	case "f", "fa", "fal", "fals", "false", "n", "no", "of", "off", "0":
		return Bool(false), nil
	}
	return Null, invalidSyntax("boolean", s)
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

func trimSpace(s string) string {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	for s != "" && isSpace(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	return s
}

// ParseInt reads an int2, int4 or int8.
func ParseInt(typ OID, s string) (Value, error) {
	bits, name := 64, "bigint"
	switch typ {
	case Int2OID:
		bits, name = 16, "smallint"
	case Int4OID:
		bits, name = 32, "integer"
	}
	t := trimSpace(s)
	end := span(t, skipSign(t, 0), isDigit)
	n, err := strconv.ParseInt(t[:end], 10, bits)
	switch {
	case err == nil && end == len(t):
		return Int(n), nil
	case errors.Is(err, strconv.ErrRange):
		// PostgreSQL reports an overflow before it notices invalid characters after the digits.
		return Null, outOfRange(name, s)
	}
	return Null, invalidSyntax(name, s)
}

func parseOID(typ OID, s string) (Value, error) {
	n, err := strconv.ParseInt(trimSpace(s), 10, 64)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return Null, invalidSyntax(TypeName(typ), s)
	case err != nil || n < math.MinInt32 || n > math.MaxUint32:
		return Null, outOfRange(TypeName(typ), s)
	}
	return Int(int64(uint32(n))), nil
}

// ParseFloat reads a float4 or float8. A float4 is held as the float64 of equal value.
func ParseFloat(typ OID, s string) (Value, error) {
	bits, name := 64, "double precision"
	if typ == Float4OID {
		bits, name = 32, "real"
	}
	t := trimSpace(s)
	if strings.ContainsAny(t, "_pPxX") {
		return Null, invalidSyntax(name, s)
	}
	f, err := strconv.ParseFloat(t, bits)
	if errors.Is(err, strconv.ErrSyntax) {
		if strings.EqualFold(t[skipSign(t, 0):], "nan") { // C prints it with a sign
			return Float(math.NaN()), nil
		}
		return Null, invalidSyntax(name, s)
	}
	if underflow := f == 0 && strings.ContainsAny(mantissa(t), "123456789"); err != nil || underflow {
		return Null, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "\"%s\" is out of range for type %s", t, name)
	}
	return Float(f), nil
}

func mantissa(s string) string {
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		return s[:i]
	}
	return s
}

func parseUUID(s string) (Value, error) {
	raw := make([]byte, 0, 16)
	t := s
	if strings.HasPrefix(t, "{") && strings.HasSuffix(t, "}") {
		t = t[1 : len(t)-1]
	}
	for len(raw) < 16 {
		if len(t) < 2 {
			return Null, invalidSyntax("uuid", s)
		}
		n, err := strconv.ParseUint(t[:2], 16, 8)
		if err != nil || t[0] == '+' {
			return Null, invalidSyntax("uuid", s)
		}
		raw, t = append(raw, byte(n)), t[2:]
		if len(raw)%2 == 0 && len(raw) < 16 && strings.HasPrefix(t, "-") {
			t = t[1:]
		}
	}
	if t != "" {
		return Null, invalidSyntax("uuid", s)
	}
	return String(string(raw)), nil
}

func parseLSN(s string) (Value, error) {
	high, low, ok := strings.Cut(s, "/")
	h, err1 := strconv.ParseUint(high, 16, 32)
	l, err2 := strconv.ParseUint(low, 16, 32)
	if !ok || err1 != nil || err2 != nil {
		return Null, invalidSyntax("pg_lsn", s)
	}
	return Int(int64(h<<32 | l)), nil
}

// parseVector reads an int2vector or an oidvector: a list of numbers separated by spaces, whose first index is 0.
func (c *Codec) parseVector(typ OID, s string) (Value, error) {
	elem := Int2OID
	if typ == OIDVectorOID {
		elem = OIDOID
	}
	var elems []Value
	size := newMeter(len(s), c.Room)
	for f := range strings.FieldsSeq(s) {
		v, err := c.ParseText(elem, f)
		if err == nil {
			err = size.add(v.Size())
		}
		if err != nil {
			return Null, err
		}
		elems = append(elems, v)
	}
	return VectorValue(elem, elems), nil
}

// IsReg says whether typ is one of the types that print the name of an object.
func IsReg(typ OID) bool {
	switch typ {
	case RegprocOID, RegprocedureOID, RegoperOID, RegoperatorOID, RegclassOID, RegtypeOID, RegnamespaceOID,
		RegroleOID, RegcollationOID, RegconfigOID, RegdictionaryOID:
		return true
	}
	return false
}

// isOperator reports whether typ is regoper or regoperator. For these types "-" names an operator, whereas for the other
// reg* types it means OID 0.
func isOperator(typ OID) bool { return typ == RegoperOID || typ == RegoperatorOID }

func (c *Codec) parseReg(typ OID, s string) (Value, error) {
	if s == "-" && !isOperator(typ) {
		return Int(0), nil
	}
	if strings.Trim(s, "0123456789") == "" && s != "" {
		return parseOID(OIDOID, s)
	}
	if c.names == nil {
		return Null, pgerror.Unsupported("type %s", TypeName(typ))
	}
	oid, err := c.names.ObjectOID(typ, s)
	return wrap(Int, int64(oid), err)
}
