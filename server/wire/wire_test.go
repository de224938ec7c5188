package wire

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/walle-log/walle/internal/rpc"
	_ "github.com/walle-log/walle/server" // it imports all packages that declare methods
)

// A node must read what a node of another release has sent, find each value in the right field, and send the same bytes.
// A record is the name of a method, and then the request and the answer, each as "hex …" or "json …".
func TestRecordedCalls(t *testing.T) {
	methods, unrecorded := rpc.Declared(), rpc.Declared()
	datadriven.RunTest(t, "testdata/calls", func(t *testing.T, d *datadriven.TestData) string {
		formats, ok := methods[d.Cmd]
		if !ok {
			d.Fatalf(t, "the program does not declare %s", d.Cmd)
		}
		delete(unrecorded, d.Cmd)
		request, answer, _ := strings.Cut(d.Input, "\n")
		return fmt.Sprintf("request: %s\nanswer: %s\n", check(t, d, request, formats.Request), check(t, d, answer, formats.Answer))
	})
	for name := range unrecorded {
		t.Errorf("testdata/calls has no record of %s", name)
	}
}

// check decodes a line of a record, encodes it again, and describes the value.
func check(t *testing.T, d *datadriven.TestData, line string, recode func([]byte) (any, []byte, error)) string {
	kind, text, _ := strings.Cut(line, " ")
	recorded := []byte(text)
	if kind == "hex" {
		var err error
		if recorded, err = hex.DecodeString(strings.ReplaceAll(text, " ", "")); err != nil {
			d.Fatalf(t, "%v", err)
		}
	}
	value, sent, err := recode(recorded)
	switch {
	case err != nil:
		d.Fatalf(t, "cannot decode %s: %v", line, err)
	case kind == "hex" && bytes.Equal(sent, recorded):
		return describe(reflect.ValueOf(value))
	case kind == "json" && includes(parse(t, sent), parse(t, recorded)):
		return fmt.Sprintf("%T", value)
	}
	d.Fatalf(t, "%s\nis now sent as %q", line, sent)
	return ""
}

func parse(t *testing.T, text []byte) (value any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return value
}

// includes reports whether the JSON value sent equals recorded, apart from new fields, which an older node ignores.
func includes(sent, recorded any) bool {
	switch recorded := recorded.(type) {
	case map[string]any:
		object, ok := sent.(map[string]any)
		for name, want := range recorded {
			got, has := object[name]
			ok = ok && has && includes(got, want)
		}
		return ok
	case []any:
		list, ok := sent.([]any)
		ok = ok && len(list) == len(recorded)
		for i, want := range recorded {
			ok = ok && includes(list[i], want)
		}
		return ok
	}
	return sent == recorded
}

// describe is like the verb %+v, but follows pointers, and ignores zero fields and String methods.
func describe(v reflect.Value) string {
	var parts []string
	switch {
	case v.Kind() == reflect.Pointer:
		return describe(v.Elem())
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				parts = append(parts, field.Name+":"+describe(value))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return fmt.Sprintf("%q", v.Bytes())
	case v.Kind() == reflect.Slice:
		for _, item := range v.Seq2() {
			parts = append(parts, describe(item))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case v.CanUint():
		return fmt.Sprint(v.Uint())
	case v.CanInt():
		return fmt.Sprint(v.Int())
	}
	return fmt.Sprintf("%#v", v)
}

// A node must refuse the requests that earlier releases refuse for their size, and accept the largest ones that they send.
func TestSizesOfRequests(t *testing.T) {
	methods, zeros := rpc.Declared(), make([]byte, 8<<20+1)
	for _, test := range []struct {
		method            string
		accepted, refused int
	}{
		{"engine/bounds", 24, 16},
		{"engine/within", 24, 32},
		{"engine/reading", 8, 0},
		{"engine/expired", 16, 24},
		{"engine/sizes", 65536, 65544},
		{"engine/commits", 65536, 65544},
		{"engine/scrubbed", 1 << 20, 9},
		{"catalog/append", 8 << 20, 8<<20 + 1},
		{"catalog/relay", 8 << 20, 8<<20 + 1},
		{"catalog/unchanged", 32, 24},
		{"catalog/unchanged", 40, 48},
		{"keys/file", 1 << 10, 1<<10 + 1},
		{"keys/file", 8, 7},
	} {
		if _, _, err := methods[test.method].Request(zeros[:test.accepted]); err != nil {
			t.Errorf("%s with %d bytes: %v", test.method, test.accepted, err)
		}
		if _, _, err := methods[test.method].Request(zeros[:test.refused]); err == nil {
			t.Errorf("%s accepts %d bytes", test.method, test.refused)
		}
	}
}
