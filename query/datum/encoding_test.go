package datum

import (
	"bytes"
	"slices"
	"testing"

	"github.com/walle-log/walle/tools/fuzztest"
)

// TestEncodingsRoundTrip says that what an encoding writes it reads, in pieces of any size too.
func TestEncodingsRoundTrip(t *testing.T) {
	for _, e := range encodings {
		if !e.Converts() {
			continue
		}
		var text []byte
		for character, code := range e.conversion().Codes {
			if e.conversion().Characters[code] == character {
				text = append(text, character+"a"...)
			}
		}
		encoded, err := e.Encode(text)
		if err != nil {
			t.Fatalf("%s: %v", e.Name, err)
		}
		for _, size := range []int{1, 3, 1000, len(encoded)} {
			var got, rest []byte
			for piece := range slices.Chunk(encoded, size) {
				if got, rest, err = e.AppendDecoded(got, append(rest, piece...)); err != nil {
					t.Fatalf("%s, in pieces of %d: %v", e.Name, size, err)
				}
			}
			if !bytes.Equal(got, text) || len(rest) > 0 {
				t.Errorf("%s, in pieces of %d: %d bytes are %d, and %d are left", e.Name, size, len(text), len(got), len(rest))
			}
		}
	}
}

// FuzzEncodings says that no input breaks a conversion, and that what it gives is text.
func FuzzEncodings(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add(39, []byte("\x81\x30\x81\x30\xff\x30"))
	f.Add(35, []byte("\x95\x5c\x81"))
	f.Fuzz(func(t *testing.T, number int, data []byte) {
		e := EncodingNumber(int64(uint(number) % uint(len(encodings))))
		text, err := e.Decode(data)
		if err != nil {
			return
		}
		if err := ValidText(text); err != nil {
			t.Fatalf("%s: %q is %q: %v", e.Name, data, text, err)
		}
		_, _ = e.Encode(text) // some codes have a character that is written otherwise, or not at all
	})
}
