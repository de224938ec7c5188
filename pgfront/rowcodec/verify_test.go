package rowcodec

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/query/datum"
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
