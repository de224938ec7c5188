package datum

import (
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/walle-log/walle/internal/borrowed"
)

// COPY keeps clones of the rows that wait for a counter, while its ColumnInput reads on.
func TestCloneOutlivesColumnInput(t *testing.T) {
	in := new(Codec).NewColumnInput(NumericOID, -1, TextFormat)
	amounts := []string{"12.50", "1300.00", "7.25"}
	var kept []Value
	for _, amount := range amounts {
		v, err := in.Read([]byte(amount))
		if err != nil {
			t.Fatal(err)
		}
		kept = append(kept, v.Clone())
	}
	for i, amount := range amounts {
		if got := kept[i].Numeric().String(); got != amount {
			t.Errorf("the clone of %s has become %s", amount, got)
		}
	}
}

// TestKeptInputIsGarbage fails if the race build lets a value of ColumnInput look right, or like the next one, after its loan.
func TestKeptInputIsGarbage(t *testing.T) {
	if !borrowed.Checked {
		t.Skip("runs with -race")
	}
	codec := NewCodec(DefaultStyle(), nil)
	for _, typ := range []OID{TextOID, NumericOID, JSONBOID} {
		in := codec.NewColumnInput(typ, -1, TextFormat)
		kept, _ := in.Read([]byte("1"))
		next, _ := in.Read([]byte("1"))
		if codec.Text(typ, kept) == "1" || codec.Text(typ, next) != "1" {
			t.Errorf("%s: the kept value is %q, and the next %q", TypeName(typ), codec.Text(typ, kept), codec.Text(typ, next))
		}
	}
}

// TestCloneSharesNothing fails if any memory can be reached both from a value and from its clone, or a kind has no sample.
func TestCloneSharesNothing(t *testing.T) {
	const document = `{"a": [1.5, "b"]}`
	tree, _ := ParseJSON(document)
	raw, _ := ParseRawJSON(document)
	text := new(jsonText).set(document)
	text.JSON()
	long, _ := new(Codec).ParseText(NumericOID, strings.Repeat("9", 100))
	samples := []Value{
		Null, Bool(true), Int(1), Float(1), Micros(1), String("a"), long, inBlock(KindNumeric, NumericFromInt(1)),
		IntervalValue(Interval{Days: 1}), inBlock(KindInterval, &Interval{Days: 1}), TextArray([]string{"a"}),
		RecordValue(&Record{Types: []OID{NumericOID}, Names: []string{"n"}, Fields: []Value{long}}),
		JSONValue(tree), JSONValue(raw), text,
	}
	kinds := map[Kind]bool{}
	for _, v := range samples {
		kinds[v.kind] = true
		clone, original := v.Clone(), map[unsafe.Pointer]bool{}
		visitMemory(reflect.ValueOf(v), func(part reflect.Value) { original[part.UnsafePointer()] = true })
		visitMemory(reflect.ValueOf(clone), func(part reflect.Value) {
			if original[part.UnsafePointer()] {
				t.Errorf("the clone of a value of kind %d shares a %s", v.kind, part.Type())
			}
		})
		if !reflect.DeepEqual(AppendRow(nil, []Value{clone}), AppendRow(nil, []Value{v})) {
			t.Errorf("the clone of a value of kind %d differs", v.kind)
		}
	}
	if len(kinds) != int(kindCount) {
		t.Errorf("only the kinds %v have a sample", kinds)
	}
}

// visitMemory visits the pointers, slices and strings that can be reached from v.
func visitMemory(v reflect.Value, visit func(reflect.Value)) {
	if v.Type() == reflect.TypeFor[Value]() {
		v = reflect.ValueOf(contents(v.Interface().(Value)))
	}
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			visitMemory(field, visit)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			visit(v)
			visitMemory(v.Elem(), visit)
		}
	case reflect.Slice, reflect.String:
		for i := range v.Len() {
			visitMemory(v.Index(i), visit)
		}
		if v.Len() > 0 {
			visit(v)
		}
	}
}

// contents returns a value's pointer with its true type.
func contents(v Value) any {
	switch _, isText := v.JSONText(); {
	case isText:
		return (*jsonText)(v.ptr)
	case v.kind == KindJSON:
		return v.JSON()
	case v.kind == KindNumeric:
		return v.Numeric()
	case v.kind == KindArray:
		return v.Array()
	case v.kind == KindRecord:
		return v.Record()
	}
	return (*byte)(v.ptr)
}
