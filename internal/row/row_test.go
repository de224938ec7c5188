package row

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/walle-log/walle/tools/fuzztest"
)

func build(buf []byte, fields ...[]byte) []byte {
	b := NewBuilder(buf)
	for _, f := range fields {
		b.Add(f)
	}
	return b.Bytes()
}

// TestFormat fails if stored rows would be read differently.
func TestFormat(t *testing.T) {
	long := bytes.Repeat([]byte("x"), 127)
	got := build([]byte("before"), []byte("ab"), nil, []byte{}, long, nil, nil)
	if want := "before\x03ab\x00\x01\x80\x01" + string(long); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestRoundTrip fails if a field comes back changed, or if more nulls at the end change a row.
func TestRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	sizes := []int{-1, -1, 0, 1, 8, 126, 127, 128, 16382, 16383}
	for range 1000 {
		fields := make([][]byte, random.IntN(8))
		for i := range fields {
			if size := sizes[random.IntN(len(sizes))]; size >= 0 {
				fields[i] = bytes.Repeat([]byte{byte(random.Uint32())}, size)
			}
		}
		row := build(nil, fields...)
		fields = append(fields, nil, nil)
		if !bytes.Equal(row, build(nil, fields...)) {
			t.Fatalf("nulls at the end change the row of %q", fields)
		}
		for n, want := range fields {
			if got, err := Field(row, n); err != nil || !bytes.Equal(got, want) || (got == nil) != (want == nil) {
				t.Fatalf("field %d of %q is %q, %v", n, fields, got, err)
			}
		}
	}
}

// FuzzCut fails if Cut panics, or accepts bytes that Builder does not make of the same fields.
func FuzzCut(plain *testing.F) {
	f := fuzztest.Varied(plain)
	f.Add(build(nil, []byte("anna"), nil, []byte{}, []byte{0, 0, 0, 7}))
	f.Add(build(nil, make([]byte, 200), []byte("x")))
	f.Add([]byte("\x81\x00"))
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, row []byte) {
		var fields [][]byte
		for rest := row; len(rest) > 0; {
			field, after, err := Cut(rest)
			if same, sameErr := Field(row, len(fields)); !bytes.Equal(same, field) || sameErr != err {
				t.Fatalf("field %d of %q is %q, %v", len(fields), row, same, sameErr)
			}
			each, rests := make([][]byte, 1), make([][]byte, 1)
			eachErr := CutEach([][]byte{row}, len(fields), each, rests)
			if !reflect.DeepEqual(each[0], field) || !bytes.Equal(rests[0], after) || eachErr != err {
				t.Fatalf("CutEach: field %d of %q is %q before %q, %v", len(fields), row, each, rests, eachErr)
			}
			if err != nil {
				return
			}
			fields, rest = append(fields, field), after
		}
		if again := build(nil, fields...); !bytes.Equal(again, row) {
			t.Errorf("%q has the fields of %q", row, again)
		}
	})
}
