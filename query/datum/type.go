package datum

import (
	"strconv"
	"strings"

	"github.com/walle-log/walle/query/pgdata"
)

func ZeroOf(t OID) Value {
	switch {
	case t == BoolOID:
		return Bool(false)
	case AnyElemType(t) != 0:
		return ArrayValue(NewArray(AnyElemType(t), nil))
	case t == Float4OID || t == Float8OID:
		return Float(0)
	case t == NumericOID:
		return Numeric(NumericFromInt(0))
	case t == IntervalOID:
		return IntervalValue(Interval{})
	case Category(t) == 'S' || t == CharOID || t == PgNodeTreeOID:
		return String("")
	}
	return Int(0)
}

// TypeInfo returns the row of pg_type, nil if there is none.
func TypeInfo(t OID) *pgdata.Type { return pgdata.LoadTypes().TypeByOID(uint32(t)) }

// Category is pg_type.typcategory.
func Category(t OID) byte {
	if info := TypeInfo(t); info != nil {
		return info.Category
	}
	return 'X'
}

// Preferred is pg_type.typispreferred.
func Preferred(t OID) bool {
	info := TypeInfo(t)
	return info != nil && info.Preferred
}

// TypeSize is pg_type.typlen: -1 for a type without a fixed size.
func TypeSize(t OID) int16 {
	if info := TypeInfo(t); info != nil {
		return info.Len
	}
	return -1
}

// ElemType returns the element type of a true array type, 0 otherwise.
func ElemType(t OID) OID {
	if info := TypeInfo(t); info != nil && info.IsArray() {
		return OID(info.Elem)
	}
	return 0
}

// AnyElemType is like ElemType, but also accepts int2vector and oidvector, which anyarray treats as arrays.
func AnyElemType(t OID) OID {
	switch t {
	case OIDVectorOID:
		return OIDOID
	case Int2VectorOID:
		return Int2OID
	}
	return ElemType(t)
}

// ArrayType returns the array type over t, 0 if it has none.
func ArrayType(t OID) OID {
	if info := TypeInfo(t); info != nil {
		return OID(info.Array)
	}
	return 0
}

// IsPolymorphic says whether t stands for a type that the arguments decide.
func IsPolymorphic(t OID) bool {
	switch t {
	case AnyElementOID, AnyArrayOID, AnyNonArrayOID, AnyEnumOID, AnyRangeOID,
		AnyMultirangeOID, AnyCompatibleOID, AnyCompatibleArrayOID,
		AnyCompatibleNonArrayOID, AnyCompatibleRangeOID, AnyCompatibleMultirangeOID:
		return true
	}
	return false
}

// IsInteger says whether t is int2, int4 or int8.
func IsInteger(t OID) bool {
	return t == Int8OID || t == Int4OID || t == Int2OID
}

// IsNumber says whether values of the type are whole numbers that are compared as such.
func IsNumber(t OID) bool {
	return IsInteger(t) || t == OIDOID || IsReg(t) || t == XidOID || t == CidOID
}

// IsMoment says whether t is date, timestamp or timestamptz.
func IsMoment(t OID) bool {
	return t == DateOID || t == TimestampOID || t == TimestamptzOID
}

// Comparable reports whether WALLE can compare and sort values of type t.
func Comparable(t OID) bool {
	switch t {
	case JSONOID, UnknownOID, XMLOID, VoidOID, JSONPathOID:
		return false
	}
	if e := ElemType(t); e != 0 {
		return Comparable(e)
	}
	info := TypeInfo(t)
	return info != nil && (info.Kind == 'b' || t == RecordOID)
}

// FormatType is format_type(t, typmod).
func FormatType(t OID, typmod int32) string {
	if elem := ElemType(t); elem != 0 {
		return FormatType(elem, typmod) + "[]"
	}
	name := TypeName(t)
	if typmod < 0 {
		if t == BPCharOID && typmod == -1 {
			return "bpchar"
		}
		return name
	}
	switch t {
	case VarcharOID, BPCharOID:
		return name + "(" + strconv.Itoa(int(typmod)-4) + ")"
	case NumericOID:
		p, s := NumericTypmod(typmod)
		return name + "(" + strconv.Itoa(p) + "," + strconv.Itoa(s) + ")"
	case TimestampOID, TimestamptzOID, TimeOID:
		word, rest, _ := strings.Cut(name, " ")
		return word + "(" + strconv.Itoa(int(typmod)) + ") " + rest
	case IntervalOID:
		name = strings.TrimSpace(name + " " + IntervalFieldNames(typmod))
		if precision := int(typmod & intervalFullPrecision); precision != intervalFullPrecision {
			name += "(" + strconv.Itoa(precision) + ")"
		}
	}
	return name
}
