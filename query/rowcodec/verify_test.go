package rowcodec

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
)

// TestOutOfRange fails if a value beyond its type's limits can be appended, or if one that release 0.3 has stored keeps
// its stream from being backed up.
func TestOutOfRange(t *testing.T) {
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	last, err := codec.ParseTimestamp("294276-12-31 23:59:59.999999")
	if err != nil {
		t.Fatal(err)
	}
	array := func(elem datum.OID, dimensions int, v datum.Value) datum.Value {
		a := &datum.Array{Elem: elem, Elems: []datum.Value{v}}
		for range dimensions {
			a.Dims = append(a.Dims, datum.Dim{Len: 1, Lower: 1})
		}
		return datum.ArrayValue(a)
	}
	for typ, v := range map[datum.OID]datum.Value{
		datum.TimestampOID:                    datum.Micros(last + 1),
		datum.ArrayType(datum.TimestamptzOID): array(datum.TimestamptzOID, 1, datum.Micros(-last)),
		datum.ArrayType(datum.Int4OID):        array(datum.Int4OID, 7, datum.Int(1)),
	} {
		schema := &state.Schema{Columns: []state.Column{{Name: "v", Type: uint32(typ), Typmod: -1}}}
		if _, err := New("s", schema).Encode([]datum.Value{v}); err == nil {
			t.Errorf("a value of %s is stored", datum.TypeName(typ))
		}
		field, err := codec.AppendBinary(nil, typ, v)
		if err != nil {
			t.Fatal(err)
		}
		b := row.NewBuilder(nil)
		b.Add(field)
		verifier, err := NewVerifier(schema)
		if err == nil {
			err = verifier.Verify(b.Bytes())
		}
		if err != nil {
			t.Errorf("%s: %v", datum.TypeName(typ), err)
		}
	}
}

// TestStoredDocuments fails if a document that release 0.9 has stored keeps its stream from being backed up, or if
// damage passes for one.
func TestStoredDocuments(t *testing.T) {
	huge, deep := "1"+strings.Repeat("0", 140_000), strings.Repeat("[", 6002)+strings.Repeat("]", 6002)
	for _, test := range []struct {
		typ   datum.OID
		field string
		sound bool
	}{
		{datum.JSONBOID, "\x01[" + huge + ", 2]", true},
		{datum.JSONBOID, "\x01[" + huge + ",2]", false},
		{datum.JSONBOID, "\x01[" + huge + ", ", false},
		{datum.JSONBOID, "\x02" + huge, false},
		{datum.JSONBOID, "\x011e200000", false},
		{datum.JSONBOID, "\x01" + deep, false},
		{datum.JSONOID, deep, true},
		{datum.JSONOID, deep + "\xff", false},
		{datum.JSONOID, "[", false},
		{datum.JSONPathOID, "\x01$[$ + 1.abs()]", true},
		{datum.JSONPathOID, "\x01$" + strings.Repeat("[0]", 2500), true},
		{datum.JSONPathOID, "\x01$\x00", false},
	} {
		// An array of byte strings has the same form, apart from the type in its header.
		elems := datum.NewArray(datum.ByteaOID, []datum.Value{datum.Null, datum.String(test.field)})
		array, _ := datum.AppendStored(nil, datum.ArrayType(datum.ByteaOID), datum.ArrayValue(elems))
		binary.BigEndian.PutUint32(array[8:], uint32(test.typ))
		for typ, field := range map[datum.OID][]byte{test.typ: []byte(test.field), datum.ArrayType(test.typ): array} {
			column := state.Column{Name: "v", Type: uint32(typ), Typmod: -1}
			verifier, err := NewVerifier(&state.Schema{Columns: []state.Column{column}})
			if err != nil {
				t.Fatal(err)
			}
			b := row.NewBuilder(nil)
			b.Add(field)
			if err := verifier.Verify(b.Bytes()); (err == nil) != test.sound {
				t.Errorf("%s %.20q of %d bytes: %v", datum.TypeName(typ), test.field, len(test.field), err)
			}
		}
	}
}
