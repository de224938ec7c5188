package roundtrip

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"
)

var be = binary.BigEndian

// binary converts a generated value to PostgreSQL's binary format.
func (t *columnType) binary(v value) value {
	if v == nil {
		return nil
	}
	if t.elem != nil {
		return binaryArray(t.elem, parseArray(v))
	}
	switch t.base {
	case "text", "varchar", "bpchar", "name", "char", "json":
		return v
	case "jsonb", "jsonpath":
		return append(value{1}, v...)
	case "bytea":
		return must(hex.AppendDecode(value{}, v[len(`\x`):]))
	case "numeric":
		return binaryNumeric(string(v))
	case "bool":
		return recode[bool](t.oid, v)
	case "int2", "int4", "int8":
		return recode[int64](t.oid, v)
	case "float4":
		return recode[float32](t.oid, v)
	case "float8":
		return recode[float64](t.oid, v)
	case "date":
		return recode[pgtype.Date](t.oid, v)
	case "time":
		return recode[pgtype.Time](t.oid, v)
	case "timestamp":
		return recode[pgtype.Timestamp](t.oid, v)
	case "timestamptz":
		return recode[pgtype.Timestamptz](t.oid, v)
	case "interval":
		return recode[pgtype.Interval](t.oid, v)
	case "uuid":
		return recode[pgtype.UUID](t.oid, v)
	case "inet":
		return recode[netip.Prefix](t.oid, v)
	case "cidr":
		// Set the flag that marks a cidr, which pgx does not set.
		return slices.Replace(recode[netip.Prefix](t.oid, v), 2, 3, 1)
	case "pg_lsn":
		high, low, _ := strings.Cut(string(v), "/")
		return be.AppendUint64(nil, must(strconv.ParseUint(high, 16, 32))<<32|must(strconv.ParseUint(low, 16, 32)))
	}
	return recode[uint32](pgtype.OIDOID, v)
}

// withoutNoise clears the meaningless bits in which PostgreSQL differs from Go and WALLE: the payload of a float's
// NaN, and the scale of an infinite numeric.
var withoutNoise = strings.NewReplacer(
	"\x7f\xf8\x00\x00\x00\x00\x00\x01", "\x7f\xf8\x00\x00\x00\x00\x00\x00",
	"\x00\x00\x00\x00\xd0\x00\x00\x20", "\x00\x00\x00\x00\xd0\x00\x00\x00",
	"\x00\x00\x00\x00\xf0\x00\x00\x20", "\x00\x00\x00\x00\xf0\x00\x00\x00",
).Replace

// binaryNumeric writes the number of digits, the weight of the first, the sign, the scale, and digits to the base 10,000.
func binaryNumeric(text string) value {
	switch text {
	case "NaN":
		return value{0, 0, 0, 0, 0xc0, 0, 0, 0}
	case "Infinity":
		return value{0, 0, 0, 0, 0xd0, 0, 0, 0}
	case "-Infinity":
		return value{0, 0, 0, 0, 0xf0, 0, 0, 0}
	}
	sign := 0
	if text[0] == '-' {
		sign, text = 0x4000, text[1:]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	whole = strings.Repeat("0", -len(whole)&3) + whole
	weight, text := len(whole)/4-1, strings.TrimRight(whole+fraction, "0")
	for strings.HasPrefix(text, "0000") {
		weight, text = weight-1, text[4:]
	}
	fields := []int{(len(text) + 3) / 4, weight, sign, len(fraction)}
	for text += "000"; len(text) >= 4; text = text[4:] {
		fields = append(fields, must(strconv.Atoi(text[:4])))
	}
	return must(binary.Append(nil, be, mapped(fields, func(n int) int16 { return int16(n) })))
}

func binaryArray(elem *columnType, a array) value {
	head := []uint32{uint32(len(a.dims)), 0, elem.oid}
	if slices.ContainsFunc(a.elements, func(v value) bool { return v == nil }) {
		head[1] = 1
	}
	for _, dim := range a.dims {
		head = append(head, uint32(dim.Length), uint32(dim.LowerBound))
	}
	return appendFields(must(binary.Append(nil, be, head)), mapped(a.elements, elem.binary))
}

// appendFields appends binary values with their lengths.
func appendFields(to []byte, fields []value) []byte {
	for _, v := range fields {
		length := uint32(len(v))
		if v == nil {
			length = math.MaxUint32
		}
		to = append(be.AppendUint32(to, length), v...)
	}
	return to
}

// typeMaps is a pool, because a pgtype.Map is not safe for concurrent use.
var typeMaps = sync.Pool{New: func() any { return pgtype.NewMap() }}

func scan[T any](oid uint32, text value) (v T) {
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	err := types.Scan(oid, pgtype.TextFormatCode, text, &v)
	return must(v, err)
}

// recode lets pgx convert a text to the binary format, by way of a T.
func recode[T any](oid uint32, text value) value {
	v := scan[T](oid, text)
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	return must(types.Encode(oid, pgtype.BinaryFormatCode, v, nil))
}

// must panics on an error. It is for errors that would be bugs in the generator.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
