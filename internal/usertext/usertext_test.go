package usertext

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// A mark must decide the encoding and be left out, and any other input must stay as it is.
func TestReader(t *testing.T) {
	for input, want := range map[string]string{
		"\ufeffä\xff\n":                "ä\xff\n",
		"\xff\xfe\xe4\x00\n\x00\n\x00": "ä\n\n",
		"\xfe\xff\x00\xe4\x00\n":       "ä\n",
		"\xff\xfea\x00b":               "a" + Replacement,
		"\n\ufeff\xff\x00":             "\n\ufeff\xff\x00",
		"\xff":                         "\xff",
	} {
		if text, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(input)))); string(text) != want || err != nil {
			t.Errorf("%q: %q, %v", input, text, err)
		}
	}
}

var errBlocked = errors.New("this read would block")

// A line must come as soon as it is whole, and never before.
func TestLines(t *testing.T) {
	for _, c := range []struct {
		input string
		end   error
		lines string
		err   error
	}{
		{"a\n", errBlocked, "a|", errBlocked},
		{"a\r\n\nhal", errBlocked, "a||", errBlocked},
		{"a\rb\nc\r", io.EOF, "a\rb|c\r|", io.EOF},
		{"four\r\nfive!\n", io.EOF, "four|", bufio.ErrTooLong},
	} {
		lines := NewLines(io.MultiReader(strings.NewReader(c.input), iotest.ErrReader(c.end)), 4)
		got := ""
		line, _, err := lines.Next()
		for ; err == nil; line, _, err = lines.Next() {
			got += string(line) + "|"
		}
		if got != c.lines || err != c.err {
			t.Errorf("%q: %q, %v", c.input, got, err)
		}
	}
}
