package datum

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/fuzztest"
)

// FuzzColumnInput fails where a shortcut of ColumnInput gives another value, or another error, than the input function.
func FuzzColumnInput(tf *testing.F) {
	f := fuzztest.Varied(tf)
	for _, seed := range []string{
		"", "-", "-0", "007", "32767", "-2147483648", "999999999999999999", "12.50", "-.5", "1e3", "1.2.3",
		"2024-02-29", "2023-02-29", "0099-01-01", "2024-03-31 02:30:00", "2024-10-27T02:30:00.123456",
		"2024-01-31 24:00:00",
		"2024-01-31T09:30:00.1234567Z", "2024-01-31 09:30:00.5+05:30", "2024-01-31 09:30:00-16",
		"2024-01-31 09:30:00 BC",
		`{"bb":1,"a":{"d":[],"c":{}},"bb":[true, null ,-0.10],"":"\n\""}`, `{"a":1,}`, `[1 2]`, `[-0.0, 01, 1., 1e2]`,
		`{"\u0061":"\/", "a":"\u00e9"}`, `"tab	"`, ` false `, `nullx`, "\x01{\"b\":1,\"a\":2}", "0123456789abcdef",
		"\x00\x02\x00\x00\x40\x00\x00\x02\x00\x0c\x13\x88",
	} {
		f.Add(seed)
	}
	style := DefaultStyle()
	style.Location, _ = time.LoadLocation("Europe/Berlin")
	codec := NewCodec(style, nil)
	var inputs []*ColumnInput
	for _, format := range []int16{TextFormat, BinaryFormat} {
		for _, t := range []OID{TextOID, ByteaOID, UUIDOID, Int2OID, Int4OID, Int8OID, NumericOID, JSONBOID, DateOID,
			TimestampOID, TimestamptzOID} {
			inputs = append(inputs, codec.NewColumnInput(t, -1, format))
		}
		inputs = append(inputs, codec.NewColumnInput(NumericOID, 4+(6<<16|2), format),
			codec.NewColumnInput(BPCharOID, 4+3, format))
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, in := range inputs {
			if in.format == TextFormat && ValidText([]byte(text)) != nil {
				continue
			}
			stored := func(v Value, err error) (data []byte) {
				if err == nil && in.typmod >= 0 {
					v, err = Fit(v, in.typ, in.typmod, false)
				}
				if err == nil {
					data, err = AppendStored(nil, in.typ, v)
				}
				return fmt.Append(data, err)
			}
			got, want := stored(in.Read([]byte(text))), stored(codec.Parse(in.typ, in.format, []byte(text)))
			if in.format == TextFormat { // Parse has the same shortcuts
				if slow := stored(codec.ParseText(in.typ, text)); !bytes.Equal(want, slow) {
					t.Errorf("%q as an argument of type %s: %q, want %q", text, TypeName(in.typ), want, slow)
				}
			}
			if !bytes.Equal(got, want) {
				t.Errorf("%q as %s in format %d: %q, want %q", text, TypeName(in.typ), in.format, got, want)
			}
		}
	})
}

// TestIntervalFields fails if COPY ignores the fields of a column, which say what a bare number means.
func TestIntervalFields(t *testing.T) {
	codec := NewCodec(DefaultStyle(), nil)
	v, err := codec.NewColumnInput(IntervalArrayOID, IntervalTypmod([]int{maskMinute}), TextFormat).Read([]byte("{5}"))
	if got := codec.Text(IntervalArrayOID, v); err != nil || got != "{00:05:00}" {
		t.Errorf("{5} is %s in an interval minute[]: %v", got, err)
	}
}
