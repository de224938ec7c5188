package datum

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/apd/v3"

	"github.com/walle-log/walle/tools/fuzztest"
)

// storedSamples has texts of every kind of type that a column can have.
var storedSamples = map[OID][]string{
	BoolOID: {"t"}, Int2OID: {"-32768"}, Int4OID: {"-7"}, Int8OID: {"-9223372036854775808"}, OIDOID: {"4294967295"},
	Float4OID: {"0.1", "NaN"}, Float8OID: {"-0", "1e+300"}, TextOID: {"", "größe"}, BPCharOID: {"a  "}, NameOID: {"n"},
	CharOID: {"", "c"}, ByteaOID: {`\x`, `\x00ff`}, DateOID: {"infinity", "0044-03-15 BC"}, TimeOID: {"24:00:00"},
	NumericOID:   {"0", "0.00", "-1.50", "10000", "0.00001", "123456789012345678901234.5", "NaN", "-Infinity"},
	TimestampOID: {"-infinity", "1969-07-20 20:17:40.5"}, IntervalOID: {"1 mon -1 days +00:00:01"},
	UUIDOID: {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}, JSONOID: {" [ ] "}, JSONBOID: {"1", `{"a": [1.50, "\""]}`},
	JSONPathOID: {`$."a"[*]`}, TextArrayOID: {"{}", `{"",NULL}`}, NumericArrayOID: {"[2:2][1:2]={{1.0,NaN}}"},
}

// TestStoredRoundTrip fails if a stored value, or its clone once the row is gone, is not the value that was stored.
func TestStoredRoundTrip(t *testing.T) {
	codec, reader := NewCodec(DefaultStyle(), nil), new(StoredReader)
	for typ, texts := range storedSamples {
		for _, text := range texts {
			v, err := codec.ParseText(typ, text)
			if err != nil {
				t.Fatal(err)
			}
			data, err := AppendStored([]byte{}, typ, v)
			if err == nil {
				v, err = reader.Read(typ, data)
			}
			if err != nil || !Storable(typ) {
				t.Fatalf("%s %q: %v", TypeName(typ), text, err)
			}
			again, _ := AppendStored(nil, typ, v)
			same := bytes.Equal(again, data)
			v = v.Clone()
			clear(data)
			if got := codec.Text(typ, v); got != text || !same {
				t.Errorf("%s %q is read as %q; stored alike again: %v", TypeName(typ), text, got, same)
			}
		}
	}
}

// FuzzStored fails if damaged bytes make the reader, or what prints its values, panic.
func FuzzStored(plain *testing.F) {
	f, codec := fuzztest.Varied(plain), NewCodec(DefaultStyle(), nil)
	for typ, texts := range storedSamples {
		v, _ := codec.ParseText(typ, texts[len(texts)-1])
		data, _ := AppendStored(nil, typ, v)
		f.Add(TypeInfo(typ).Name, data)
	}
	f.Fuzz(func(_ *testing.T, name string, data []byte) {
		for typ := range storedSamples {
			if TypeInfo(typ).Name != name {
				continue
			}
			if v, err := new(StoredReader).Read(typ, data); err == nil {
				codec.Text(typ, v)
				MemberOfText(v, "a", true)
			}
		}
	})
}

// TestMemberOfText fails if -> finds something else in the text of a jsonb than in its tree.
func TestMemberOfText(t *testing.T) {
	for _, text := range []string{
		`{}`, `[{"a": 1}]`, `"a"`, `{"": 0, "a": {"b": [1, {"c": "}"}]}, "b": "x\", \\", "aa": null, "ab": -1.50}`,
		`{"a": "]", "b": [], "\n": 1, "ab": true}`,
	} {
		tree, _ := ParseJSON(text)
		doc := new(jsonText).set(string(AppendJSON(nil, tree)))
		for _, key := range []string{"", "a", "b", "c", "aa", "ab", "\n", "abc"} {
			want, got := "", ""
			if member := tree.Get(key); member != nil {
				want = string(AppendJSON(nil, member))
			}
			v, ok := MemberOfText(doc, key, false)
			if got, _ = v.JSONText(); ok && got != want || !ok && !strings.Contains(text, `"\n"`) {
				t.Errorf("%s -> %q is %q (%v), want %q", text, key, got, ok, want)
			}
		}
	}
}

// TestSmallNumerics fails if the arithmetic in 64 bits differs from the general one.
func TestSmallNumerics(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	digits := func(n int) (s string) {
		for range n {
			s += string("00995123"[random.IntN(8)])
		}
		return s
	}
	var sum NumericSum
	total, previous := NumericFromInt(0), NumericFromInt(0)
	for i := range 5000 {
		text := []string{"", "-"}[random.IntN(2)] + digits(1+random.IntN(18)) + "." + digits(random.IntN(2)*random.IntN(20))
		d, _ := ParseNumeric(text)
		general, _ := ParseNumeric(" " + text)
		want := FormatNumeric(general)
		data := appendNumericBinary(nil, d)
		read, _ := parseNumericBinary(data)
		readAny, _ := parseAnyNumericBinary(data)
		if FormatNumeric(d) != want || FormatNumeric(read) != want || FormatNumeric(readAny) != want {
			t.Fatalf("%s is parsed as %v, and read as %v and %v", text, d, read, readAny)
		}
		checkSmall(t, d, previous, 1+random.IntN(22), random.IntN(8))
		if i%20 == 0 {
			sum, total = NumericSum{}, new(apd.Decimal)
		}
		sum.Add(d)
		if total, previous = AddNumeric(total, d), d; FormatNumeric(sum.Total()) != FormatNumeric(total) {
			t.Fatalf("the sum is %v, want %v", sum.Total(), total)
		}
	}
	large := apd.New(-999999999999999999, 0)
	sum = NumericSum{}
	for range 100 {
		sum.Add(large)
	}
	if got := FormatNumeric(sum.Total()); got != "-99999999999999999900" {
		t.Errorf("a sum beyond 64 bits is %s", got)
	}
}

func checkSmall(t *testing.T, d, other *apd.Decimal, precision, scale int) {
	want, wantWeight := baseDigits(d)
	if got, weight, ok := smallBaseDigits(new([5]uint16), d); ok && (!slices.Equal(got, want) || weight != wantWeight) {
		t.Fatalf("%v has the digits %v and the weight %d", d, got, weight)
	}
	if got := CompareNumeric(d, other); got != d.Cmp(other) {
		t.Fatalf("%v compared with %v is %d", d, other, got)
	}
	rounded := RoundNumeric(d, scale)
	if got, ok := fitSmall(d, precision, scale); ok &&
		(FormatNumeric(got) != FormatNumeric(rounded) || int(rounded.NumDigits()) > precision) {
		t.Fatalf("%v as numeric(%d, %d) is %v", d, precision, scale, got)
	}
}

// TestBeyondRange fails if a value that is no valid input can be stored, or if one that an earlier release has stored
// cannot be read.
func TestBeyondRange(t *testing.T) {
	overflowing := &Array{Elem: Int4OID, Dims: []Dim{{Len: 2, Lower: math.MaxInt32}}, Elems: []Value{Int(1), Int(2)}}
	codec := NewCodec(DefaultStyle(), nil)
	for typ, v := range map[OID]Value{
		DateOID: Days(minDate - 1), TimestampOID: Micros(minTimestamp - 1), Int4ArrayOID: ArrayValue(overflowing),
		OID(TypeInfo(DateOID).Array): ArrayValue(NewArray(DateOID, []Value{Null, Days(endDate)})),
	} {
		if _, err := AppendStored(nil, typ, v); err == nil {
			t.Errorf("%s is stored", codec.Text(typ, v))
		}
		data, _ := codec.AppendBinary(nil, typ, v)
		read, err := new(StoredReader).Read(typ, data)
		if err != nil || codec.Text(typ, read) != codec.Text(typ, v) || !StoredOutOfRange(typ, data) {
			t.Errorf("%s is not read, or counts as damage: %v", codec.Text(typ, v), err)
		}
	}
}

// TestOverflowingDocument fails if a jsonb in which an earlier release has stored too large a number has no tree.
func TestOverflowingDocument(t *testing.T) {
	text := "[-1" + strings.Repeat("0", maxNumericWeight) + ".50, 2]"
	v, err := new(StoredReader).Read(JSONBOID, []byte("\x01"+text))
	if err != nil || string(AppendJSON(nil, v.JSON())) != text {
		t.Errorf("it is not read as it was stored: %v", err)
	}
}

// TestEmptyArrayWithDimensions fails if the {{}} that an earlier release has stored keeps its stream out of backups.
func TestEmptyArrayWithDimensions(t *testing.T) {
	nested := &Array{Elem: Int4OID, Dims: []Dim{{Len: 1, Lower: 1}, {Lower: 1}}}
	data, _ := new(Codec).AppendBinary(nil, Int4ArrayOID, ArrayValue(nested))
	if !StoredOutOfRange(Int4ArrayOID, data) || StoredOutOfRange(Int4ArrayOID, append(data, 0)) {
		t.Error("it counts as damage, or bytes behind it do not")
	}
}
