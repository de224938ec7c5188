package datum

import (
	"math"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/cockroachdb/apd/v3"
)

// Kind says how a Value is stored. Several SQL types share one: int2, int4, int8, oid and
// the reg* types are KindInt; text, varchar, name, json and bytea are KindString.
type Kind uint8

const (
	KindNull     Kind = iota // SQL null; the zero Value
	KindBool                 // num is 0 or 1
	KindInt                  // num
	KindFloat                // num holds the bits of a float64
	KindString               // ptr and num: the bytes of a text as UTF-8 or of a bytea, and their length
	KindTime                 // num: µs since 2000-01-01 (timestamps), days (date), µs (time)
	KindNumeric              // ptr: *apd.Decimal; num is 1 if the decimal shares an allocation: see inBlock
	KindInterval             // ptr: *Interval; num is 1 if the interval shares an allocation: see inBlock
	KindArray                // ptr: *Array
	KindRecord               // ptr: *Record
	KindJSON                 // a jsonb. ptr: *JSON, or *jsonText if num is 1

	kindCount
)

// Value is one SQL value without its type, which the plan knows. The zero Value is null. Numbers, timestamps, text and
// bytea need no allocation.
//
// Values are immutable, but the bytes of a string may belong to the buffer of the scan that produced it. To keep a
// value beyond its row, call Clone.
//
// A Value has only three words, so that an operator's arguments and result stay in registers. With a string and an
// interface in the struct, copying values would take most of a filter's time. kind alone determines what ptr points
// to, and every accessor checks it.
type Value struct {
	kind Kind
	num  int64
	ptr  unsafe.Pointer
}

// Record is the value of a row constructor or of a whole-row reference.
type Record struct {
	Types  []OID
	Names  []string
	Fields []Value
}

// Null is SQL's null of any type.
var Null = Value{}

// Bool, Int, Float and String make values of their kinds.
func Bool(b bool) Value {
	if b {
		return Value{kind: KindBool, num: 1}
	}
	return Value{kind: KindBool}
}

func Int(n int64) Value     { return Value{kind: KindInt, num: n} }
func Float(f float64) Value { return Value{kind: KindFloat, num: int64(math.Float64bits(f))} }
func String(s string) Value {
	return Value{kind: KindString, num: int64(len(s)), ptr: unsafe.Pointer(unsafe.StringData(s))}
}

// Bytes wraps b without copying it. b must not change while the value is in use.
func Bytes(b []byte) Value {
	return Value{kind: KindString, num: int64(len(b)), ptr: unsafe.Pointer(unsafe.SliceData(b))}
}

// Micros makes a timestamp or a time of day. Days makes a date.
func Micros(us int64) Value { return Value{kind: KindTime, num: us} }
func Days(n int64) Value    { return Value{kind: KindTime, num: n} }

// Time makes a timestamptz, rounded down to the microsecond.
func Time(t time.Time) Value { return Micros(MicrosOf(t)) }

func Numeric(d *apd.Decimal) Value    { return Value{kind: KindNumeric, ptr: unsafe.Pointer(d)} }
func IntervalValue(iv Interval) Value { return Value{kind: KindInterval, ptr: unsafe.Pointer(&iv)} }
func ArrayValue(a *Array) Value       { return Value{kind: KindArray, ptr: unsafe.Pointer(a)} }
func RecordValue(r *Record) Value     { return Value{kind: KindRecord, ptr: unsafe.Pointer(r)} }
func JSONValue(j *JSON) Value         { return Value{kind: KindJSON, ptr: unsafe.Pointer(j)} }

// inBlock makes a value that shares its allocation with other values. Clone copies such a value, so that the clone
// does not keep the whole block alive.
func inBlock[T any](kind Kind, p *T) Value { return Value{kind: kind, num: 1, ptr: unsafe.Pointer(p)} }

func (v Value) Kind() Kind     { return v.kind }
func (v Value) IsNull() bool   { return v.kind == KindNull }
func (v Value) Bool() bool     { return v.num != 0 }
func (v Value) Int() int64     { return v.num }
func (v Value) Float() float64 { return math.Float64frombits(uint64(v.num)) }
func (v Value) Micros() int64  { return v.num }

func (v Value) Numeric() *apd.Decimal { return (*apd.Decimal)(v.pointer(KindNumeric)) }
func (v Value) Interval() Interval    { return *(*Interval)(v.pointer(KindInterval)) }
func (v Value) Array() *Array         { return (*Array)(v.pointer(KindArray)) }
func (v Value) Record() *Record       { return (*Record)(v.pointer(KindRecord)) }

func (v Value) pointer(kind Kind) unsafe.Pointer {
	if v.kind != kind {
		panic("a value is not of the kind that its type has")
	}
	return v.ptr
}

// Str returns a text, or the bytes of a bytea; "" for other kinds.
func (v Value) Str() string {
	if v.kind != KindString {
		return ""
	}
	return unsafe.String((*byte)(v.ptr), int(v.num))
}

// Bytes returns the bytes of a text or bytea without copying them; they must not be changed.
func (v Value) Bytes() []byte {
	if v.kind != KindString {
		return nil
	}
	return unsafe.Slice((*byte)(v.ptr), int(v.num))
}

// IsSmallNumeric reports whether v is a numeric whose digits are known to fit into 64 bits, without a look at them.
func (v Value) IsSmallNumeric() bool { return v.kind == KindNumeric && v.num != 0 }

// IsTrue says whether a boolean is true, and not false or null.
func (v Value) IsTrue() bool { return v.kind == KindBool && v.num != 0 }

// Clone returns a value that shares no memory with v, so it outlives the row or buffer from which v is borrowed.
func (v Value) Clone() Value {
	switch v.kind {
	case KindString:
		return String(strings.Clone(v.Str()))
	case KindArray:
		a := *v.Array()
		a.Dims, a.Elems = slices.Clone(a.Dims), CloneRow(a.Elems)
		return ArrayValue(&a)
	case KindRecord:
		r := *v.Record()
		r.Types, r.Names, r.Fields = slices.Clone(r.Types), cloneStrings(r.Names), CloneRow(r.Fields)
		return RecordValue(&r)
	case KindJSON:
		if text, ok := v.JSONText(); ok {
			return new(jsonText).set(strings.Clone(text))
		}
		return JSONValue(v.JSON().clone())
	case KindNumeric:
		return Numeric(new(apd.Decimal).Set(v.Numeric()))
	case KindInterval:
		return IntervalValue(v.Interval())
	}
	return v
}

func cloneStrings(list []string) []string {
	list = slices.Clone(list)
	for i, s := range list {
		list[i] = strings.Clone(s)
	}
	return list
}

// CloneRow returns a copy of row that may be kept.
func CloneRow(row []Value) []Value {
	kept := make([]Value, len(row))
	for i, v := range row {
		kept[i] = v.Clone()
	}
	return kept
}

// OverwriteRow copies row into the slice kept, as CloneRow would, but reuses the memory of that slice. The slice must
// hold nulls or the result of an earlier call, and nothing else may refer to its values. OverwriteRow returns the
// number of bytes by which the kept row has grown.
func OverwriteRow(kept, row []Value) (growth int64) {
	for i, v := range row {
		switch old := kept[i]; {
		case v.ptr == nil && old.ptr == nil:
			kept[i] = v
		case v.IsSmallNumeric() && old.kind == KindNumeric:
			old.Numeric().Set(v.Numeric())
		default:
			kept[i], growth = v.Clone(), growth+v.Size()-old.Size()
		}
	}
	return growth
}

// Exceeds reports whether an array, record or document consists of more than n values, at any depth. A long text
// counts as several values. It stops counting as soon as the answer is known.
func (v Value) Exceeds(n int) bool { return v.without(&n) }

func (v Value) without(n *int) bool {
	*n -= 1 + len(v.Str())/64
	switch v.kind {
	case KindNumeric:
		*n -= int(extraDigits(v.Numeric()) / 64)
	case KindArray:
		return *n < 0 || slices.ContainsFunc(v.Array().Elems, func(e Value) bool { return e.without(n) })
	case KindRecord:
		return *n < 0 || slices.ContainsFunc(v.Record().Fields, func(f Value) bool { return f.without(n) })
	case KindJSON:
		if text, ok := v.JSONText(); ok {
			*n -= len(text) / 8
			break
		}
		return v.JSON().without(n)
	}
	return *n < 0
}

// Size estimates the memory of v in bytes, for the accounting of sorts and hash tables. The estimate is the size of a
// clone: a part that v refers to several times counts each time, and a numeric counts with all its digits.
func (v Value) Size() int64 { return v.SizeUpTo(math.MaxInt64) }

// SizeUpTo is like Size, but stops counting once the size exceeds the given limit.
func (v Value) SizeUpTo(most int64) int64 {
	size := int64(unsafe.Sizeof(v)) + int64(len(v.Str()))
	var parts []Value
	switch v.kind {
	case KindNumeric:
		size += 64 + extraDigits(v.Numeric())
	case KindInterval:
		size += 24
	case KindArray:
		parts = v.Array().Elems
	case KindRecord:
		r := v.Record()
		parts = r.Fields
		for _, name := range r.Names {
			size += 16 + int64(len(name))
		}
	case KindJSON:
		if text, ok := v.JSONText(); ok {
			return size + jsonNodeSize + 8*int64(len(text)) // including the tree that may be built later
		}
		size += v.JSON().sizeUpTo(most)
	}
	for i := 0; i < len(parts) && size <= most; i++ {
		size += parts[i].SizeUpTo(most - size)
	}
	return size
}
