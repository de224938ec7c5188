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
	for _, c := range []struct {
		input, text string
		marked      bool
	}{
		{"\ufeffä\n", "ä\n", true},
		{"\xff\xfe\xe4\x00\n\x00\n\x00", "ä\n\n", true},
		{"\xfe\xff\x00\xe4\x00\n", "ä\n", true},
		{"\n\ufeff\xff\x00", "\n\ufeff\xff\x00", false},
		{"\xff", "\xff", false},
	} {
		r := NewReader(iotest.OneByteReader(strings.NewReader(c.input)))
		if text, err := io.ReadAll(r); string(text) != c.text || r.Marked() != c.marked || err != nil {
			t.Errorf("%q: %q, marked: %t, %v", c.input, text, r.Marked(), err)
		}
	}
}

// Half a character must end the text, and a replacement character that the input has itself must not.
func TestHalfCharacter(t *testing.T) {
	for _, c := range []struct {
		input, text string
		err         error
	}{
		{"\xff\xfe\x3d\xd8\x00\xde\xfd\xffa\x00", "😀\ufffda", nil},
		{"\xfe\xff\xd8\x3d\xde\x00\xff\xfd", "😀\ufffd", nil},
		{"\ufeff\ufffd", "\ufffd", nil},
		{"\xff\xfea\x00b", "a", ErrHalfCharacter},
		{"\xff\xfe\xfd\xff\x3d\xd8a\x00", "\ufffd", ErrHalfCharacter},
		{"\xfe\xff\x00a\xde\x00", "a", ErrHalfCharacter},
	} {
		for _, from := range []io.Reader{strings.NewReader(c.input), iotest.OneByteReader(strings.NewReader(c.input))} {
			if text, err := io.ReadAll(NewReader(from)); string(text) != c.text || err != c.err {
				t.Errorf("%q: %q, %v", c.input, text, err)
			}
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
		lines := NewLines(NewReader(io.MultiReader(strings.NewReader(c.input), iotest.ErrReader(c.end))), 4)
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
