package datum

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// AppendBinary appends the binary form of v, which must not be null, to buf.
func (c *Codec) AppendBinary(buf []byte, typ OID, v Value) ([]byte, error) {
	be := binary.BigEndian
	switch v.kind {
	case KindBool:
		return append(buf, byte(v.num)), nil
	case KindInt:
		return appendIntBinary(buf, typ, v.num), nil
	case KindFloat:
		if typ == Float4OID {
			return be.AppendUint32(buf, math.Float32bits(float32(v.Float()))), nil
		}
		return be.AppendUint64(buf, uint64(v.num)), nil
	case KindTime:
		if typ == DateOID {
			return be.AppendUint32(buf, uint32(int32(v.num))), nil
		}
		return be.AppendUint64(buf, uint64(v.num)), nil
	case KindString:
		return c.appendStringBinary(buf, typ, v.Str())
	case KindNumeric:
		return appendNumericBinary(buf, v.Numeric()), nil
	case KindInterval:
		iv := v.Interval()
		buf = be.AppendUint64(buf, uint64(iv.Micros))
		buf = be.AppendUint32(buf, uint32(iv.Days))
		return be.AppendUint32(buf, uint32(iv.Months)), nil
	case KindJSON:
		at := len(buf) + 1
		return c.Client.EncodeFrom(appendJSONB(append(buf, 1), v), at)
	case KindArray:
		return c.appendArrayBinary(buf, v.Array())
	case KindRecord:
		return c.appendRecordBinary(buf, v.Record())
	}
	return nil, pgerror.Unsupported("binary output of type %s", TypeName(typ))
}

func (c *Codec) appendStringBinary(buf []byte, typ OID, s string) ([]byte, error) {
	switch {
	case IsNetwork(typ):
		return appendInetBinary(buf, typ, String(s).Inet()), nil
	case typ == JSONPathOID:
		buf = append(buf, 1) // the version of the format
	case typ == CharOID && s == "":
		return append(buf, 0), nil
	case !isTextual(typ):
		return append(buf, s...), nil
	}
	at := len(buf)
	return c.Client.EncodeFrom(append(buf, s...), at)
}

func appendIntBinary(buf []byte, typ OID, n int64) []byte {
	switch typ {
	case Int8OID, PgLsnOID, Xid8OID:
		return binary.BigEndian.AppendUint64(buf, uint64(n))
	case Int2OID:
		return binary.BigEndian.AppendUint16(buf, uint16(n))
	}
	return binary.BigEndian.AppendUint32(buf, uint32(n))
}

// appendArrayBinary writes
//
//	int32 dimensions | int32 has nulls | oid element | (int32 length, int32 lower)... | (int32 size, bytes)...
func (c *Codec) appendArrayBinary(buf []byte, a *Array) ([]byte, error) {
	be := binary.BigEndian
	nulls := uint32(0)
	if slices.ContainsFunc(a.Elems, Value.IsNull) {
		nulls = 1
	}
	buf = be.AppendUint32(buf, uint32(len(a.Dims)))
	buf = be.AppendUint32(buf, nulls)
	buf = be.AppendUint32(buf, uint32(a.Elem))
	for _, d := range a.Dims {
		buf = be.AppendUint32(buf, uint32(d.Len))
		buf = be.AppendUint32(buf, uint32(d.Lower))
	}
	var err error
	for _, e := range a.Elems {
		if buf, err = c.appendSized(buf, a.Elem, e); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// appendSized appends a length and a value, or the length -1 of null.
func (c *Codec) appendSized(buf []byte, typ OID, v Value) ([]byte, error) {
	if v.IsNull() {
		return binary.BigEndian.AppendUint32(buf, math.MaxUint32), nil
	}
	at := len(buf)
	buf, err := c.AppendBinary(append(buf, 0, 0, 0, 0), typ, v)
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(buf[at:], uint32(len(buf)-at-4))
	return buf, nil
}

func (c *Codec) appendRecordBinary(buf []byte, r *Record) ([]byte, error) {
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(r.Fields)))
	var err error
	for i, f := range r.Fields {
		buf = binary.BigEndian.AppendUint32(buf, uint32(r.Types[i]))
		if buf, err = c.appendSized(buf, r.Types[i], f); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

func (c *Codec) parseBinary(typ OID, data []byte) (Value, error) {
	if size := fixedSize(typ); size > 0 {
		if len(data) < size {
			return Null, insufficientData()
		}
		if len(data) > size {
			return Null, badBinary(TypeName(typ))
		}
		return parseFixed(typ, data)
	}
	switch typ {
	case TextOID, VarcharOID, BPCharOID, UnknownOID, CstringOID, NameOID, JSONOID:
		return c.parseClientText(typ, data)
	case ByteaOID:
		return String(string(data)), nil
	case InetOID, CIDROID:
		return parseInetBinary(typ, data)
	case NumericOID:
		d, err := parseNumericBinary(data)
		return wrap(Numeric, d, err)
	case JSONBOID, JSONPathOID:
		if len(data) == 0 {
			return Null, insufficientData()
		}
		if data[0] != 1 {
			return Null, pgerror.Newf(pgerrcode.InternalError, "unsupported %s version number %d", TypeName(typ), data[0])
		}
		return c.parseClientText(typ, data[1:])
	}
	if t := TypeInfo(typ); t != nil && (t.IsArray() || typ == OIDVectorOID || typ == Int2VectorOID) {
		return parseArrayBinary(OID(t.Elem), data, c.parseBinary, newMeter(len(data), c.Room))
	}
	return Null, pgerror.Unsupported("binary input of type %s", TypeName(typ))
}

// fixedSize is the size of a type's binary form, 0 if it varies.
func fixedSize(typ OID) int {
	switch typ {
	case BoolOID, CharOID:
		return 1
	case Int2OID:
		return 2
	case Int4OID, OIDOID, XidOID, CidOID, Float4OID, DateOID:
		return 4
	case Int8OID, Float8OID, TimestampOID, TimestamptzOID, TimeOID, PgLsnOID:
		return 8
	case UUIDOID, IntervalOID:
		return 16
	}
	if IsReg(typ) {
		return 4
	}
	return 0
}

func parseFixed(typ OID, data []byte) (Value, error) {
	be := binary.BigEndian
	switch typ {
	case BoolOID:
		return Bool(data[0] != 0), nil
	case CharOID:
		return String(strings.TrimRight(string(data), "\x00")), nil
	case UUIDOID:
		return String(string(data)), nil
	case Int2OID:
		return Int(int64(int16(be.Uint16(data)))), nil
	case Int4OID:
		return Int(int64(int32(be.Uint32(data)))), nil
	case Int8OID, PgLsnOID:
		return Int(int64(be.Uint64(data))), nil
	case Float4OID:
		return Float(float64(math.Float32frombits(be.Uint32(data)))), nil
	case Float8OID:
		return Float(math.Float64frombits(be.Uint64(data))), nil
	case DateOID:
		days := int64(int32(be.Uint32(data)))
		return wrap(Days, days, checkTimeRange(typ, days))
	case TimeOID, TimestampOID, TimestamptzOID:
		us := int64(be.Uint64(data))
		return wrap(Micros, us, checkTimeRange(typ, us))
	case IntervalOID:
		return IntervalValue(readInterval(data)), nil
	}
	return Int(int64(be.Uint32(data))), nil
}

// checkTimeRange returns an error if a date, a time or a timestamp is beyond the range of its type.
func checkTimeRange(typ OID, n int64) error {
	switch {
	case typ == DateOID && n != DateInf && n != DateNegInf && !ValidDate(n):
		return pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date out of range")
	case typ == TimeOID && (n < 0 || n > MicrosPerDay):
		return pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "time out of range")
	case (typ == TimestampOID || typ == TimestamptzOID) && n != Infinity && n != NegInfinity && !ValidTimestamp(n):
		return timestampRange()
	}
	return nil
}

func readInterval(data []byte) Interval {
	be := binary.BigEndian
	return Interval{Micros: int64(be.Uint64(data)), Days: int32(be.Uint32(data[8:])), Months: int32(be.Uint32(data[12:]))}
}

// binaryParser reads the binary form of a value.
type binaryParser func(typ OID, data []byte) (Value, error)

func parseArrayBinary(elem OID, data []byte, parse binaryParser, size meter) (Value, error) {
	be := binary.BigEndian
	if len(data) < 12 {
		return Null, insufficientData()
	}
	ndim, got := int(int32(be.Uint32(data))), OID(be.Uint32(data[8:]))
	data = data[12:]
	if ndim < 0 || ndim > maxDimensions {
		return Null, tooManyDimensions(ndim)
	}
	if got != elem {
		return Null, pgerror.Newf(pgerrcode.DatatypeMismatch, "binary data has array element type %d (%s) instead of expected %d (%s)",
			got, TypeName(got), elem, TypeName(elem))
	}
	if len(data) < 8*ndim {
		return Null, insufficientData()
	}
	a, count := &Array{Elem: elem}, int64(1)
	for range ndim {
		d := Dim{Len: int32(be.Uint32(data)), Lower: int32(be.Uint32(data[4:]))}
		if d.Len < 0 {
			return Null, badBinary("array")
		}
		a.Dims, count, data = append(a.Dims, d), count*int64(d.Len), data[8:]
		if count > int64(maxArrayElems) {
			return Null, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", maxArrayElems)
		}
	}
	if ndim == 0 || count == 0 {
		return ArrayValue(&Array{Elem: elem}), nil
	}
	for range count {
		v, rest, err := parseSized(elem, data, parse)
		if err == nil {
			err = size.add(v.Size())
		}
		if err != nil {
			return Null, err
		}
		a.Elems, data = append(a.Elems, v), rest
	}
	if len(data) > 0 {
		return Null, badBinary("array")
	}
	return ArrayValue(a), nil
}

func parseSized(typ OID, data []byte, parse binaryParser) (Value, []byte, error) {
	if len(data) < 4 {
		return Null, nil, insufficientData()
	}
	n := int(int32(binary.BigEndian.Uint32(data)))
	data = data[4:]
	if n == -1 {
		return Null, data, nil
	}
	if n < 0 || n > len(data) {
		return Null, nil, insufficientData()
	}
	v, err := parse(typ, data[:n])
	return v, data[n:], err
}
