package rowcodec

import (
	"bytes"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
)

func numeric(precision, scale int32) state.Definition {
	return state.Definition{Type: uint32(datum.NumericOID), Typmod: 4 + (precision<<16 | scale&0x7ff)}
}

func plainType(t datum.OID) state.Definition { return state.Definition{Type: uint32(t), Typmod: -1} }

// A value must keep its bytes under every later type of its column, and be read and verified as a value of that type.
func TestWidenedValuesKeepTheirBytes(t *testing.T) {
	type step struct {
		state.Definition
		values []string // that fit from this type on
	}
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, steps := range [][]step{{
		{plainType(datum.Int2OID), []string{"0", "-1", "255", "32767", "-32768"}},
		{plainType(datum.Int4OID), []string{"32768", "-32769", "65535", "2147483647", "-2147483648"}},
		{plainType(datum.Int8OID), []string{"2147483648", "-2147483649", "4294967296", "-9223372036854775808"}},
	}, {
		{numeric(4, -2), []string{"0", "100", "-10000", "NaN"}},
		{numeric(8, 2), []string{"1", "1.5", "-0.01", "999999.99"}},
		{numeric(40, 9), []string{"0.0001", "0.00001", "1.000000001", "1e30"}},
	}, {
		{numeric(6, 2), []string{"0", "1.5", "1000"}},
		{numeric(9, 5), []string{"1.005"}},
	}} {
		for tag := range uint32(2) {
			c, stored := state.Column{Name: "c", Type: steps[0].Type, Typmod: steps[0].Typmod, Tag: tag}, map[string][]byte{}
			for _, s := range steps {
				to := datum.OID(s.Type)
				ok(Widen(&c, to, s.Typmod))
				l := layoutOf(c)
				verifier, err := NewVerifier(l.schema)
				ok(err)
				for _, text := range s.values {
					stored[text] = nil
				}
				for text, before := range stored {
					v, err := codec.NewColumnInput(to, s.Typmod, datum.TextFormat).Read([]byte(text))
					ok(err)
					data, err := l.Encode([]datum.Value{v})
					ok(err)
					read := make([]datum.Value, 2)
					ok(l.Decoder(nil).Decode(data, read))
					ok(l.Decoder(nil).DecodeAll([][]byte{data}, [][]datum.Value{read}, 1))
					ok(verifier.Verify(data))
					want, one, all := codec.Text(to, v), codec.Text(to, read[0]), codec.Text(to, read[1])
					if one != want || all != want || before != nil && !bytes.Equal(data, before) {
						t.Errorf("%s is read as %s and %s. It was %x, and is %x", want, one, all, before, data)
					}
					stored[text] = data
				}
			}
		}
	}
}

// A restore must refuse a history that ALTER STREAM cannot make, and a key in a form that no look-up would find.
func TestVerifierChecksHistory(t *testing.T) {
	bigint := func(former state.Definition) *state.Schema {
		return &state.Schema{Columns: []state.Column{{Type: uint32(datum.Int8OID), Typmod: -1, Former: []state.Definition{former}}}}
	}
	badDefault := plainType(datum.Int4OID)
	badDefault.Default, badDefault.DefaultText = []byte{1}, "1"
	for _, former := range []state.Definition{plainType(datum.TextOID), plainType(0), badDefault} {
		if _, err := NewVerifier(bigint(former)); err == nil {
			t.Errorf("a bigint may have been %+v", former)
		}
	}
	v, err := NewVerifier(bigint(plainType(datum.Int4OID)))
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range []string{"\x09\x00\x00\x00\x00\x00\x00\x00\x01", "\x03\x00\x01", "\x01"} {
		if v.Verify([]byte(data)) == nil {
			t.Errorf("%x is accepted", data)
		}
	}
}
