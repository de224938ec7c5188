package datum

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// The rows of streams store values in PostgreSQL's binary form, with texts in UTF-8. A value is checked when it is stored,
// so reading it checks only its size.

// Storable reports whether a column of a stream can have a type.
func Storable(t OID) bool {
	if elem := ElemType(t); elem != 0 {
		t = elem
	}
	switch t {
	case TextOID, VarcharOID, BPCharOID, NameOID, ByteaOID, NumericOID, JSONOID, JSONBOID, JSONPathOID, InetOID, CIDROID:
		return true
	}
	return fixedSize(t) > 0
}

// utf8Codec may be used only for binary forms, which depend on no setting except the encoding.
var utf8Codec Codec

// AppendStored appends the stored form of v, which is not null. It refuses a value that could not be read back.
func AppendStored(buf []byte, t OID, v Value) ([]byte, error) {
	if err := checkStorable(t, v); err != nil {
		return nil, err
	}
	return utf8Codec.AppendBinary(buf, t, v)
}

func checkStorable(t OID, v Value) (err error) {
	switch v.kind {
	case KindTime: // rounding, date_bin and a change of zone can leave the range
		return checkTimeRange(t, v.num)
	case KindString: // functions may have nested a json more deeply than its input allows
		if text := v.Str(); t == JSONOID && strings.Count(text, "[")+strings.Count(text, "{") > maxJSONDepth {
			return validJSON(text)
		}
	case KindNumeric:
		return CheckNumeric(v.Numeric())
	case KindJSON:
		if _, stored := v.JSONText(); !stored && v.JSON().mayExceedLimits() {
			_, err = ParseJSON(string(AppendJSON(nil, v.JSON())))
		}
	case KindArray:
		if n := len(v.Array().Dims); n > maxDimensions {
			return tooManyDimensions(n)
		}
		if _, err := BoundedArray(v.Array()); err != nil {
			return err
		}
		for _, e := range v.Array().Elems {
			if err = checkStorable(ElemType(t), e); err != nil {
				break
			}
		}
	}
	return err
}

// StoredOutOfRange reports whether data is one of the out-of-range values that an earlier release could store. The caller
// has already found that data is not valid input. A StoredReader either reads such values or refuses them safely.
func StoredOutOfRange(t OID, data []byte) bool {
	if ElemType(t) != 0 && len(data) >= 4 && binary.BigEndian.Uint32(data) > maxDimensions {
		return true
	}
	v, err := new(StoredReader).Read(t, data)
	if err != nil {
		return false
	}
	switch elem := cmp.Or(ElemType(t), t); {
	case v.kind == KindArray && len(v.Array().Elems) == 0: // an empty array that has dimensions
		return len(data) > 12 && len(data) == 12+8*int(binary.BigEndian.Uint32(data))
	case IsMoment(elem):
		err = checkStorable(t, v)
	case elem == IntervalOID:
		_, err = Fit(v, t, IntervalTypmod([]int{intervalFullRange, 0}), false)
	case elem == JSONOID || elem == JSONBOID || elem == JSONPathOID:
		again, err := utf8Codec.AppendBinary(nil, t, v)
		return err == nil && bytes.Equal(again, data) && safeDocument(elem, v)
	}
	if err == nil && v.kind == KindArray {
		_, err = BoundedArray(v.Array())
	}
	return err != nil
}

// safeDocument reports whether a stored json, jsonb or jsonpath, or an array of them, has the form that its readers
// rely on.
func safeDocument(t OID, v Value) bool {
	if v.kind == KindArray {
		return !slices.ContainsFunc(v.Array().Elems, func(e Value) bool { return !e.IsNull() && !safeDocument(t, e) })
	}
	text := utf8Codec.Text(t, v)
	if ValidText([]byte(text)) != nil {
		return false
	}
	switch t {
	case JSONOID:
		err := validJSON(text)
		return err == nil || pgerror.HasCode(err, pgerrcode.StatementTooComplex)
	case JSONBOID:
		tree, err := parseStoredJSON(text)
		return err == nil && string(AppendJSON(nil, tree)) == text
	}
	// Accept any path: each use parses it again, and release 0.9 has stored some that no parser accepts.
	return true
}

// mayExceedLimits reports whether ParseJSON might refuse the text of a document. A document that functions have built
// may exceed the parser's limits.
func (j *JSON) mayExceedLimits() bool {
	left := maxJSONDepth
	return j.without(&left)
}

// StoredReader reads stored values. It allocates the values that need their own memory from shared blocks, which are
// never reused.
type StoredReader struct {
	numerics  block[apd.Decimal]
	intervals block[Interval]
	documents block[jsonText]
}

// block hands out zero values, and allocates many of them at once.
type block[T any] []T

func (b *block[T]) next() *T {
	if len(*b) == 0 {
		*b = make([]T, 32)
	}
	p := &(*b)[0]
	*b = (*b)[1:]
	return p
}

// Read decodes data that AppendStored has written. The value may point into data.
func (r *StoredReader) Read(t OID, data []byte) (Value, error) {
	be, size := binary.BigEndian, len(data)
	switch {
	case t == TextOID, t == VarcharOID, t == ByteaOID:
		return Bytes(data), nil
	case size == 8 && t == Int8OID:
		return Int(int64(be.Uint64(data))), nil
	case size == 4 && t == Int4OID:
		return Int(int64(int32(be.Uint32(data)))), nil
	case size == 8 && (t == TimestamptzOID || t == TimestampOID):
		return Micros(int64(be.Uint64(data))), nil
	case size == 4 && t == DateOID:
		return Days(int64(int32(be.Uint32(data)))), nil
	case size == 8 && t == Float8OID:
		return Float(math.Float64frombits(be.Uint64(data))), nil
	case t == NumericOID:
		return r.numeric(data)
	case t == JSONBOID && size > 1:
		return r.documents.next().set(Bytes(data[1:]).Str()), nil
	case t == BPCharOID, t == NameOID, t == JSONOID, t == UUIDOID && size == 16:
		return Bytes(data), nil
	case t == JSONPathOID && size > 1:
		return Bytes(data[1:]), nil
	case t == IntervalOID && size == 16:
		iv := r.intervals.next()
		*iv = readInterval(data)
		return inBlock(KindInterval, iv), nil
	case size > 0 && size == fixedSize(t):
		return parseFixed(t, data)
	case IsNetwork(t):
		return parseInetBinary(t, data)
	case ElemType(t) != 0:
		return parseArrayBinary(ElemType(t), data, r.Read, meter{most: math.MaxInt64})
	}
	return Null, badBinary(TypeName(t))
}

// ReadColumn decodes each of the fields into the given column of the corresponding row. A nil field is null. The most
// common types are decoded inline, without a call of Read.
func (r *StoredReader) ReadColumn(t OID, fields [][]byte, rows [][]Value, column int) (err error) {
	be := binary.BigEndian
	for i, data := range fields {
		switch v := &rows[i][column]; {
		case data == nil:
			*v = Null
		case t == Int4OID && len(data) == 4:
			*v = Int(int64(int32(be.Uint32(data))))
		case t == Int8OID && len(data) == 8:
			*v = Int(int64(be.Uint64(data)))
		case t == Int2OID && len(data) == 2:
			*v = Int(int64(int16(be.Uint16(data))))
		case t == TimestamptzOID && len(data) == 8:
			*v = Micros(int64(be.Uint64(data)))
		case t == TextOID:
			*v = Bytes(data)
		default:
			if *v, err = r.Read(t, data); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *StoredReader) numeric(data []byte) (Value, error) {
	if d := r.numerics.next(); parseSmallNumericBinary(d, data) {
		return inBlock(KindNumeric, d), nil
	}
	d, err := parseAnyNumericBinary(data)
	return wrap(Numeric, d, err)
}
