package rowcodec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/datum"
)

func textColumn(tag uint32, defaultValue ...string) state.Column {
	c := state.Column{Name: fmt.Sprint("c", tag), Type: uint32(datum.TextOID), Typmod: -1, Tag: tag}
	for _, text := range defaultValue {
		c.Default = []byte(text)
	}
	return c
}

func layoutOf(columns ...state.Column) *Layout { return New("s", &state.Schema{Columns: columns}) }

// encode encodes a row of texts, of which - is null.
func encode(t *testing.T, l *Layout, texts ...string) []byte {
	t.Helper()
	values := l.Defaults()
	for i, text := range texts {
		values[i] = datum.String(text)
		if text == "-" {
			values[i] = datum.Null
		}
	}
	data, err := l.Encode(values)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func decode(t *testing.T, l *Layout, data []byte) string {
	t.Helper()
	values := make([]datum.Value, len(l.Columns()))
	if err := l.Decoder(nil).Decode(data, values); err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, v := range values {
		if v.IsNull() {
			v = datum.String("-")
		}
		texts = append(texts, v.Str())
	}
	return strings.Join(texts, ",")
}

// TestOtherColumns fails if a row is misread by a node that knows fewer, more or other added columns than its writer.
func TestOtherColumns(t *testing.T) {
	first := layoutOf(textColumn(0, "declared"))
	added := layoutOf(textColumn(0, "declared"), textColumn(1, "d"), textColumn(2))
	recovered := layoutOf(textColumn(0, "declared"), textColumn(3, "e"), textColumn(2))
	for _, c := range []struct {
		writer *Layout
		row    []string
		data   string
		read   [3]string // with first, added and recovered
	}{
		{first, nil, "\x09declared", [3]string{"declared", "declared,d,-", "declared,e,-"}},
		{added, nil, "\x09declared", [3]string{"declared", "declared,d,-", "declared,e,-"}},
		{first, []string{"-"}, "", [3]string{"-", "-,d,-", "-,e,-"}},
		{added, []string{"a", "-"}, "\x02a\x05\x00\x00\x00\x01", [3]string{"a", "a,-,-", "a,e,-"}},
		{added, []string{"-", ""}, "\x00\x06\x00\x00\x00\x01\x01", [3]string{"-", "-,,-", "-,e,-"}},
		{added, []string{"", "d", "c"}, "\x01\x00\x07\x00\x00\x00\x02\x01c", [3]string{"", ",d,c", ",e,c"}},
	} {
		data := encode(t, c.writer, c.row...)
		got := [3]string{decode(t, first, data), decode(t, added, data), decode(t, recovered, data)}
		if string(data) != c.data || got != c.read {
			t.Errorf("%q is stored as %q and read as %q, want %q and %q", c.row, data, got, c.data, c.read)
		}
	}
}

// TestRowsAreKept fails if a row changes when more are encoded into the same block.
func TestRowsAreKept(t *testing.T) {
	l := layoutOf(textColumn(0), textColumn(0))
	text := func(i int) string { return strings.Repeat(fmt.Sprint(i), i*i%2000) }
	var rows [][]byte
	for i := range 300 {
		rows = append(rows, encode(t, l, text(i), "end"))
	}
	for i, data := range rows {
		if decode(t, l, data) != text(i)+",end" {
			t.Fatalf("row %d has changed", i)
		}
	}
}

// TestAllocations fails if a scan allocates for each row, or decodes a column that it does not use.
func TestAllocations(t *testing.T) {
	schema, values := &state.Schema{}, []datum.Value{}
	for typ, text := range map[datum.OID]string{datum.Int8OID: "1", datum.TextOID: "a", datum.NumericOID: "1.50",
		datum.JSONBOID: `{"a": 1}`, datum.IntervalOID: "1 day", datum.DateOID: "2024-01-01"} {
		v, _ := datum.NewCodec(datum.DefaultStyle(), nil).ParseText(typ, text)
		schema.Columns, values = append(schema.Columns, state.Column{Type: uint32(typ), Typmod: -1}), append(values, v)
	}
	data, err := New("s", schema).Encode(values)
	if err != nil {
		t.Fatal(err)
	}
	all := NewDecoder(schema, nil)
	if n := testing.AllocsPerRun(100, func() { err = all.Decode(data, values) }); n > 0 || err != nil {
		t.Errorf("%v allocations for a row; %v", n, err)
	}
	clear(values)
	err = NewDecoder(schema, []bool{1: true, 5: false}).Decode(data, values)
	for i, v := range values {
		if v.IsNull() != (i != 1) || err != nil {
			t.Errorf("column %d is null: %v; %v", i, v.IsNull(), err)
		}
	}
}
