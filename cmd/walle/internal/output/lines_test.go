package output

import (
	"slices"
	"strings"
	"testing"
)

type writes []string

func (w *writes) Write(p []byte) (int, error) {
	*w = append(*w, string(p))
	return len(p), nil
}

// A line that is split among writes could be cut by a kill, and the pipe's reader would take the half for an entry.
func TestLineBufferSplitsNoLine(t *testing.T) {
	line := func(letter string, size int) string { return strings.Repeat(letter, size-1) + "\n" }
	a, b, c, d, e := line("a", 3000), line("b", 1096), line("c", 10), line("d", 5000), line("e", 10)
	var got writes
	buffer := NewLineBuffer(&got)
	for _, text := range []string{a, b, c, d, e} {
		if _, err := buffer.Write(append(buffer.AvailableBuffer(), text...)); err != nil {
			t.Fatal(err)
		}
	}
	if err := buffer.Flush(); err != nil || !slices.Equal(got, writes{a + b, c, d, e}) {
		t.Errorf("got the writes %.12q, and the error %v", got, err)
	}
}
