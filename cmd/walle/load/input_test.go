package load

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func inputsOf(t *testing.T, names ...string) []input {
	t.Helper()
	inputs, err := findInputs(t.Context(), names)
	if err != nil {
		t.Fatal(err)
	}
	return inputs
}

// gzipped stores text without compressing it, so that a test can damage it.
func gzipped(text string) string {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.NoCompression)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return out.String()
}

func zstded(text string) string {
	w, _ := zstd.NewWriter(nil)
	return string(w.EncodeAll([]byte(text), nil))
}

// readAll returns the lines of the inputs with a bar after each, and what the user is told.
func readAll(inputs []input) (lines, told string) {
	r := &reader{say: func(text string) { told += text }}
	err := r.read(inputs, func(line []byte) bool {
		lines += string(line) + "|"
		return true
	})
	if err != nil {
		told += "error: " + err.Error()
	}
	return lines, told
}

// Each file must be read correctly.
func TestFilesThatLoad(t *testing.T) {
	const skippable = "\x50\x2a\x4d\x18\x04\x00\x00\x00size"
	full := strings.Repeat("x", maxLine)
	for _, c := range []struct{ name, text, lines, says string }{
		{"empty", "", "", ""},
		{"endings", "a\r\n\n\xff\\.\n", "a||\xff\\.|", ""},
		{"byte order mark", "\ufeffa\n", "a|", ""},
		{"longest line", full + "\r\nb\n", full + "|b|", ""},
		{"gzip", gzipped("\ufeffa\nb") + gzipped("") + gzipped("c\n"), "a|bc|", ""},
		{"UTF-16", "\xff\xfea\x00\r\x00\n\x00", "a|", ""},
		{"zstd", zstded("a\n") + zstded("b\n"), "a|b|", ""},
		{"pzstd", skippable + zstded("a\n") + skippable + zstded("b\n"), "a|b|", ""},
		{"no last ending", "{}\n{\"a\":1}", `{}|{"a":1}|`, ""},
		{"no JSON", "[12:00] up", "[12:00] up|", ""},
		{"carriage return", "a\nb\r\r\n", "a|b\r|", ""},
		{"half a JSON line", "{}\n{\"a\":\"b", "{}|", "line 2: the last line is incomplete"},
	} {
		inputs := inputsOf(t, writeFile(t, filepath.Join(t.TempDir(), "f"), c.text))
		if err := (&reader{say: func(string) {}}).check(t.Context(), inputs, func() {}); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		lines, told := readAll(inputs)
		if lines != c.lines || !strings.Contains(told, c.says) || c.says == "" && told != "" {
			t.Errorf("%s: lines %.50q, and %q", c.name, lines, told)
		}
	}
}

var damagedGzip = strings.Replace(gzipped("one\ntwo\n"), "two", "twX", 1)

// The check must refuse each file, and name the cause.
func TestFilesThatAreRefused(t *testing.T) {
	packed := zstded("one\ntwo\n")
	for _, c := range []struct{ text, says string }{
		{"a\rb\rc\r", "carriage return alone"},
		{strings.Repeat("abc\r", 5<<20), "ends a line"},
		{"\n" + strings.Repeat("x", maxLine+1) + "\n", "line 2: an entry cannot have more than 16 MiB"},
		{strings.Repeat("x", maxLine+readSize+1), "line 1: an entry cannot"},
		{"[\n 1\n]\n", "jq -c"},
		{`{"entry_id":1,"term":1,"appended_at":"2026-03-01T13:30:00Z","data":"a"}` + "\n", "--format lines"},
		{"a\x00\n\x00", "UTF-16 without a byte order mark"},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32"},
		{"ab\x00", "byte 3 is 0"},
		{"PK\x03\x04", "zip"},
		{"BZh11AY&SY", "bzip2"},
		{gzipped("f" + strings.Repeat("\x00", 256) + "ustar\x0000"), "tar archive"},
		{gzipped(gzipped("a\n")), "compressed twice"},
		{damagedGzip, "damaged"},
		{gzipped("a\n") + strings.Repeat("\x00", 512), "other bytes follow"},
		{damagedGzip[:20], "cut off"},
		{gzipped("a\n") + damagedGzip[:5], "cut off"},
		{packed[:len(packed)-1], "cut off"},
		{strings.Replace(packed, "two", "twX", 1), "damaged"},
	} {
		inputs := inputsOf(t, writeFile(t, filepath.Join(t.TempDir(), "f"), c.text))
		err := (&reader{say: func(string) {}}).check(t.Context(), inputs, func() {})
		if !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%.30q: %v, want %s", c.text, err, c.says)
		}
	}
}

// A pipe may deliver its first bytes one by one, and no line of it may come before its checksum is verified.
func TestCompressedPipe(t *testing.T) {
	pipe := func(text string) io.Reader { return iotest.OneByteReader(strings.NewReader(text)) }
	if _, _, err := (decoding{say: func(string) {}}).decode(pipe(gzipped("a\n") + damagedGzip)); err == nil {
		t.Error("damaged data are returned")
	}
	text, release, err := decoding{say: func(string) {}}.decode(pipe(gzipped("a\n")))
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if got, err := io.ReadAll(text.Text); string(got) != "a\n" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

// The first line of a pipe must not wait for a second one, which may take hours.
func TestFirstLineOfPipe(t *testing.T) {
	pipe := io.MultiReader(strings.NewReader("1\n"), iotest.ErrReader(errors.New("this read would block")))
	text, release, err := decoding{}.decode(pipe)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if line, err := bufio.NewReader(text.Text).ReadString('\n'); line != "1\n" || err != nil {
		t.Fatalf("%q, %v", line, err)
	}
}

func TestFileChangesDuringLoad(t *testing.T) {
	t.Chdir(t.TempDir())
	inputs := inputsOf(t, writeFile(t, "log", "a\n"))
	writeFile(t, "log", "a\nb\nhal")
	if lines, told := readAll(inputs); lines != "a|b|" || !strings.Contains(told, "still being written") {
		t.Errorf("lines %q, and %q", lines, told)
	}
	if err := os.Rename(writeFile(t, "next", "c\n"), "log"); err != nil {
		t.Fatal(err)
	}
	if lines, told := readAll(inputs); lines != "" || !strings.Contains(told, "has been replaced") {
		t.Errorf("lines %q, and %q", lines, told)
	}
}

// A batch must fit into a transaction, and an interrupt must count while lines are waiting.
func TestFeed(t *testing.T) {
	sizes := []int{0, 1, 1, 1, batchBytes, maxLine, 1}
	f := startFeed(3, func(yield func([]byte) bool) error {
		for _, size := range sizes {
			yield(make([]byte, size))
		}
		return nil
	})
	if lines, err := f.peek(t.Context(), len(sizes)); err != nil || lines[0] == nil {
		t.Fatalf("%d lines, %v", len(lines), err)
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := f.peek(interrupted, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("after an interrupt: %v", err)
	}
	var batches []int
	for lines, err := f.peek(t.Context(), 1); err == nil; lines, err = f.peek(t.Context(), 1) {
		batches = append(batches, len(lines))
		f.discard(len(lines))
	}
	if !slices.Equal(batches, []int{3, 1, 1, 1, 1}) {
		t.Errorf("batches of %v lines", batches)
	}
}
