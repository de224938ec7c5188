package statelog

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// TestParse fails if a stored entry is read differently, or if other bytes pass for one.
func TestParse(t *testing.T) {
	names := []string{"a", "b.2"}
	for data, want := range map[string]Entry{
		"\xf8x":                                  {Kind: Command, Body: []byte("x")},
		"\xf9x":                                  {Kind: FirstPart, Body: []byte("x")},
		"\xfax":                                  {Kind: MiddlePart, Body: []byte("x")},
		"\xfbx":                                  {Kind: LastPart, Body: []byte("x")},
		"\xfc":                                   {Kind: SnapshotPart},
		"\xfc12345678x":                          {Kind: SnapshotPart},
		AnchorHeader:                             {Kind: Anchor},
		AnchorHeader + "x":                       {Kind: Checkpoint, Body: []byte("x")},
		"\xfdx":                                  {Kind: SnapshotEnd, Body: []byte("x")},
		"\xfe":                                   {Kind: Import},
		"\xff":                                   {Kind: Import},
		"\xff\x01a b.2":                          {Kind: Enabling, Names: names},
		"\xff\x02a\x00\xf8\x00x":                 {Kind: Command, Name: "a", Body: []byte("\x00x")},
		"\xff\x02a\x00\xf9x":                     {Kind: FirstPart, Name: "a", Body: []byte("x")},
		"\xff\x03a b.2\x00\xfdx":                 {Kind: SnapshotEnd, Names: names, Body: []byte("x")},
		"\xff\x03a b.2\x00" + AnchorHeader + "x": {Kind: Checkpoint, Names: names, Body: []byte("x")},
	} {
		if got := Parse([]byte(data)); !reflect.DeepEqual(got, want) {
			t.Errorf("%q is %+v, want %+v", data, got, want)
		}
	}
	for _, data := range []string{
		"", "text", "\xff\xd8\xff\xe0", "\xfe\xff\x00a", "\xff\x01", "\xff\x01a  b", "\xff\x01a\x00", "\xff\x02a", "\xff\x02\x00\xf8",
		"\xff\x02a b\x00\xf8", "\xff\x02a\x00\xfa", "\xff\x03a\x00\xf8", "\xff\x04a", "\xff\x01" + strings.Repeat("a ", 3000) + "a",
	} {
		if got := Parse([]byte(data)); !reflect.DeepEqual(got, Entry{}) {
			t.Errorf("%.20q is %+v", data, got)
		}
	}
}

// TestFrame fails if a command of some size does not come back whole, with its name.
func TestFrame(t *testing.T) {
	for size, kinds := range map[int]string{
		0: "[command]", PartBytes: "[command]", PartBytes + 1: "[first part last part]", 3 * PartBytes: "[first part middle part last part]",
	} {
		for _, name := range []string{"", "reserve"} {
			command := bytes.Repeat([]byte("0123456\x00"), size/8+1)[:size]
			var gotKinds []Kind
			var gotName, got string
			for _, data := range Frame(name, command) {
				e := Parse(data)
				gotKinds, gotName, got = append(gotKinds, e.Kind), gotName+e.Name, got+string(e.Body)
			}
			if fmt.Sprint(gotKinds) != kinds || gotName != name || got != string(command) {
				t.Errorf("%d bytes named %q come back as %v of %d bytes named %q", size, name, gotKinds, len(got), gotName)
			}
		}
	}
}
