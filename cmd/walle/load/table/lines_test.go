package table

import (
	"strings"
	"testing"
)

// A long line that arrives in pieces must not be searched again from its beginning for each of them.
func TestLongLineIsSearchedOnce(t *testing.T) {
	r := newLineReader(Source{Text: strings.NewReader("")}, nil)
	data := []byte("a long line\n")
	if n, _, _ := r.cutLine(data[:6], false); n != 0 {
		t.Fatalf("a line of %d bytes", n)
	}
	data[1] = '\n' // only a second search finds it
	if n, _, _ := r.cutLine(data, false); n != len(data) {
		t.Errorf("a line of %d bytes, want %d", n, len(data))
	}
}
