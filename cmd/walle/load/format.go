package load

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/usertext"
)

// readSize is how much is read at a time.
const readSize = 256 << 10

// decoding says how an input becomes text.
type decoding struct {
	checked bool // the input has already been read to its end; if not, compressed data is checked first
	columns bool // the text is for a stream with columns
	say     func(string)
}

// decode returns the text of an input, whose format it detects by the first bytes. The caller must call release.
func (d decoding) decode(from io.Reader) (source table.Source, release func(), err error) {
	raw, release := bufio.NewReaderSize(from, readSize), func() {}
	head, err := firstBytes(raw)
	if err != nil {
		return source, nil, err
	}
	if open := decompressorOf(head); open != nil {
		if !d.checked {
			d.say("the input is compressed, so it is copied to a temporary file and checked first")
			open = checkedFirst(open)
		}
		plain, err := open(raw)
		if err != nil {
			return source, nil, err
		}
		raw, release = bufio.NewReaderSize(plain, readSize), func() { plain.Close() }
	}
	if source, err = d.open(raw); err != nil {
		release()
		return source, nil, err
	}
	return source, release, nil
}

// open returns the text of an input that is not compressed.
func (d decoding) open(raw *bufio.Reader) (table.Source, error) {
	head, err := firstBytes(raw)
	if err != nil {
		return table.Source{}, err
	}
	saved := string(head[:min(len(head), 3)])
	text := raw
	// Skip usertext if the first line is shorter than a byte order mark, since it would wait for more input from a
	// pipe.
	if len(saved) == 3 || !strings.HasSuffix(saved, "\n") {
		text = bufio.NewReader(usertext.NewReader(raw))
	}
	head, err = firstBytes(text)
	marked := !strings.HasPrefix(string(head), saved) // the reader has removed a byte order mark
	// With columns, check only the first line. The error for a zero byte in a later line names its column.
	if d.columns {
		head, _, _ = bytes.Cut(head, []byte("\n"))
	}
	source := table.Source{Text: text, Unicode: marked, UTF16: marked && !utf8.ValidString(saved), Say: d.say}
	return source, cmp.Or(err, checkText(head))
}

// firstBytes returns the bytes of an input that have arrived so far, since a pipe may deliver no more for a long time.
// It waits until there are enough to recognize a format, or a whole line.
func firstBytes(r *bufio.Reader) ([]byte, error) {
	const enough = 16
	for {
		head, _ := r.Peek(r.Buffered())
		if len(head) >= enough || bytes.IndexByte(head, '\n') >= 0 {
			return head, nil
		}
		if head, err := r.Peek(len(head) + 1); errors.Is(err, io.EOF) {
			return head, nil
		} else if err != nil {
			return nil, err
		}
	}
}

// formats lists binary file formats that have no lines. The patterns are matched against the first bytes in
// hexadecimal.
var formats = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{begins("fd377a585a00"), "compressed by xz. Decompress it first: xz -dc"},
	{begins("425a683.314159265359"), "compressed by bzip2. Decompress it first: bzip2 -dc"},
	{begins("04224d18"), "compressed by lz4. Decompress it first: lz4 -dc"},
	{begins("1f8b"), "compressed twice. Decompress it first: gzip -dc"},
	{begins("28b52ffd"), "compressed twice. Decompress it first: zstd -dc"},
	{begins("504b0304"), "a zip archive or a spreadsheet. Unpack it, or save it as CSV"},
	{begins("d0cf11e0"), "a spreadsheet or another Office document. Save it as CSV"},
	{begins("5041523115"), "a Parquet file. Convert it to JSON Lines first"},
	{begins(".{514}7573746172(00|20)(30|20)"), "a tar archive. Unpack it first, or load the output of tar -xOf"},
}

func begins(pattern string) *regexp.Regexp { return regexp.MustCompile("^" + pattern) }

// checkText returns an error if the first bytes are not text.
func checkText(head []byte) error {
	digits := fmt.Sprintf("%x", head[:min(len(head), 512)])
	for _, f := range formats {
		if f.pattern.MatchString(digits) {
			return errors.New("the file is " + f.name)
		}
	}
	if zero := bytes.IndexByte(head, 0); zero >= 0 {
		return fmt.Errorf("byte %d is 0, so the file is binary, UTF-32, or UTF-16 without a byte order mark. Save it as "+
			"UTF-8. Binary lines can be appended with COPY … (FORMAT lines)", zero+1)
	}
	return nil
}
