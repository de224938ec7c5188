package datum

import (
	"encoding/binary"
	"math/big"

	"github.com/cockroachdb/apd/v3"
)

// AppendRow appends a row in the form that ReadRow reads. The form is meant for temporary files, which only the
// process that has written them reads.
func AppendRow(buf []byte, row []Value) []byte {
	buf = binary.AppendUvarint(buf, uint64(len(row)))
	for _, v := range row {
		buf = appendValue(buf, v)
	}
	return buf
}

func appendValue(buf []byte, v Value) []byte {
	buf = append(buf, byte(v.kind))
	switch v.kind {
	case KindNull:
		return buf
	case KindString:
		return appendText(buf, v.Str())
	case KindNumeric:
		return appendDecimal(buf, v.Numeric())
	case KindInterval:
		iv := v.Interval()
		buf = binary.AppendVarint(binary.AppendVarint(buf, int64(iv.Months)), int64(iv.Days))
		return binary.AppendVarint(buf, iv.Micros)
	case KindArray:
		a := v.Array()
		buf = binary.AppendUvarint(binary.AppendUvarint(buf, uint64(a.Elem)), uint64(len(a.Dims)))
		for _, d := range a.Dims {
			buf = binary.AppendVarint(binary.AppendVarint(buf, int64(d.Len)), int64(d.Lower))
		}
		return AppendRow(buf, a.Elems)
	case KindRecord:
		return appendRecord(buf, v.Record())
	case KindJSON:
		if text, ok := v.JSONText(); ok {
			return appendText(append(buf, 1), text)
		}
		return appendTree(append(buf, 0), v.JSON())
	}
	return binary.AppendVarint(buf, v.num)
}

func appendText(buf []byte, s string) []byte {
	return append(binary.AppendUvarint(buf, uint64(len(s))), s...)
}

func appendDecimal(buf []byte, d *apd.Decimal) []byte {
	sign := byte(0)
	if d.Negative {
		sign = 1
	}
	buf = binary.AppendVarint(append(buf, byte(d.Form), sign), int64(d.Exponent))
	return appendText(buf, string(d.Coeff.Bytes()))
}

func appendRecord(buf []byte, r *Record) []byte {
	buf = binary.AppendUvarint(buf, uint64(len(r.Types)))
	for _, t := range r.Types {
		buf = binary.AppendUvarint(buf, uint64(t))
	}
	return AppendRow(appendTexts(buf, r.Names), r.Fields)
}

func appendTexts(buf []byte, list []string) []byte {
	buf = binary.AppendUvarint(buf, uint64(len(list)))
	for _, s := range list {
		buf = appendText(buf, s)
	}
	return buf
}

func appendTree(buf []byte, j *JSON) []byte {
	flags := byte(0)
	if j.Bool {
		flags |= 1
	}
	if j.Number != nil {
		flags |= 2
	}
	buf = appendText(appendText(append(buf, byte(j.Kind), flags), j.Text), j.Raw)
	if j.Number != nil {
		buf = appendDecimal(buf, j.Number)
	}
	buf = binary.AppendUvarint(appendTexts(buf, j.Keys), uint64(len(j.Elems)))
	for _, e := range j.Elems {
		buf = appendTree(buf, e)
	}
	return buf
}

// ReadRow reads a row that AppendRow has written. It reuses the slice row if that is long enough. The texts in the
// result point into buf.
func ReadRow(buf []byte, row []Value) []Value {
	r := rowReader{buf}
	return r.row(row)
}

// rowReader reads what is left of a row.
type rowReader struct{ buf []byte }

func (r *rowReader) uint() uint64 {
	n, size := binary.Uvarint(r.buf)
	r.buf = r.buf[size:]
	return n
}

func (r *rowReader) int() int64 {
	n, size := binary.Varint(r.buf)
	r.buf = r.buf[size:]
	return n
}

func (r *rowReader) byte() byte {
	b := r.buf[0]
	r.buf = r.buf[1:]
	return b
}

func (r *rowReader) bytes() []byte {
	n := r.uint()
	b := r.buf[:n:n]
	r.buf = r.buf[n:]
	return b
}

func (r *rowReader) row(into []Value) []Value {
	n := int(r.uint())
	if cap(into) < n {
		into = make([]Value, n)
	}
	into = into[:n]
	for i := range into {
		into[i] = r.value()
	}
	return into
}

func (r *rowReader) value() Value {
	switch kind := Kind(r.byte()); kind {
	case KindNull:
		return Value{}
	case KindString:
		return Bytes(r.bytes())
	case KindNumeric:
		return Numeric(r.decimal())
	case KindInterval:
		return IntervalValue(Interval{Months: int32(r.int()), Days: int32(r.int()), Micros: r.int()})
	case KindArray:
		a := &Array{Elem: OID(r.uint())}
		if n := r.uint(); n > 0 {
			a.Dims = make([]Dim, n)
		}
		for i := range a.Dims {
			a.Dims[i] = Dim{Len: int32(r.int()), Lower: int32(r.int())}
		}
		a.Elems = r.row(nil)
		return ArrayValue(a)
	case KindRecord:
		rec := &Record{Types: make([]OID, r.uint())}
		for i := range rec.Types {
			rec.Types[i] = OID(r.uint())
		}
		rec.Names, rec.Fields = r.texts(), r.row(nil)
		return RecordValue(rec)
	case KindJSON:
		if isText := r.byte() == 1; isText {
			return PrintedJSON(Bytes(r.bytes()).Str())
		}
		return JSONValue(r.tree())
	default:
		return Value{kind: kind, num: r.int()}
	}
}

func (r *rowReader) decimal() *apd.Decimal {
	d := &apd.Decimal{Form: apd.Form(r.byte()), Negative: r.byte() == 1, Exponent: int32(r.int())}
	d.Coeff.SetMathBigInt(new(big.Int).SetBytes(r.bytes()))
	return d
}

func (r *rowReader) texts() []string {
	n := r.uint()
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = Bytes(r.bytes()).Str()
	}
	return list
}

func (r *rowReader) tree() *JSON {
	j := &JSON{Kind: JSONKind(r.byte())}
	flags := r.byte()
	j.Bool = flags&1 != 0
	j.Text, j.Raw = Bytes(r.bytes()).Str(), Bytes(r.bytes()).Str()
	if flags&2 != 0 {
		j.Number = r.decimal()
	}
	j.Keys = r.texts()
	if n := r.uint(); n > 0 {
		j.Elems = make([]*JSON, n)
	}
	for i := range j.Elems {
		j.Elems[i] = r.tree()
	}
	return j
}
