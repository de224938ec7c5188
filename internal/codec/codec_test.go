package codec

import (
	"encoding/binary"
	"math"
	"testing"
)

type fields struct {
	one    byte
	little uint64
	big    uint32
	plain  uint64
	signed [3]int64
	text   string
}

func read(b []byte) (f fields, err error) {
	d := NewDecoder(b)
	f.one, f.little = d.Byte(), d.Fixed64()
	d.BigEndian(&f.big)
	f.plain, f.signed, f.text = d.Uvarint(), [3]int64{d.Varint(), d.Varint(), d.Varint()}, string(d.Bytes())
	return f, d.Finish()
}

// A message must be read as it was written, and must be refused if it is cut anywhere or has a byte too many.
func TestDecoder(t *testing.T) {
	want := fields{7, 0x0201, 0x0102, 300, [3]int64{-1, math.MinInt64, math.MaxInt64}, "ab"}
	message := []byte("\x07" + "\x01\x02\x00\x00\x00\x00\x00\x00" + "\x00\x00\x01\x02" + "\xac\x02")
	for _, v := range want.signed {
		message = binary.AppendVarint(message, v)
	}
	message = append(message, "\x02ab"...)
	if got, err := read(message); got != want || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
	for n := range message {
		if got, err := read(message[:n]); err == nil || got.text != "" {
			t.Errorf("%d bytes give %+v, %v", n, got, err)
		}
	}
	if _, err := read(append(message, 0)); err == nil {
		t.Error("a byte too many is accepted")
	}
}

// A damaged length must not make the caller allocate more than the message could hold.
func TestCount(t *testing.T) {
	for n, want := range map[uint64]int{2: 2, 3: 0, math.MaxUint64: 0} {
		d := NewDecoder(append(binary.AppendUvarint(nil, n), make([]byte, 23)...))
		if got := d.Count(8); got != want || (d.Err() == nil) != (want > 0) {
			t.Errorf("a count of %d gives %d, %v", n, got, d.Err())
		}
	}
}
