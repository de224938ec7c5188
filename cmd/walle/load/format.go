package load

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
)

// readSize is how much is read at a time.
const readSize = 256 << 10

// byteOrderMark is written by some editors at the beginning of a file in UTF-8.
const byteOrderMark = "\ufeff"

// decoding says how an input becomes text.
type decoding struct {
	checked bool // the input was read to its end before. Otherwise compressed data are checked first
	utf16   bool // UTF-16 is converted, and not refused. The text keeps or gets a mark, which overrides --encoding
	say     func(string)
}

// decode returns the text of an input, whose format it detects by the first bytes. The caller must call release.
func (d decoding) decode(from io.Reader) (text *bufio.Reader, release func(), err error) {
	text, release = bufio.NewReaderSize(from, readSize), func() {}
	head, err := firstBytes(text)
	if err != nil {
		return nil, nil, err
	}
	if open := decompressorOf(head); open != nil {
		if !d.checked {
			d.say("the input is compressed, so it is copied to a temporary file and checked first")
			open = checkedFirst(open)
		}
		plain, err := open(text)
		if err != nil {
			return nil, nil, err
		}
		text, release = bufio.NewReaderSize(plain, readSize), func() { plain.Close() }
	}
	head, err = firstBytes(text)
	if order := utf16Order(head); err == nil && order != nil && d.utf16 {
		converted := &utf16Reader{from: text, order: order}
		if order.Uint16(head) != 0xfeff {
			converted.text = []byte(byteOrderMark)
		}
		text = bufio.NewReaderSize(converted, readSize)
		head, err = firstBytes(text)
	}
	if d.utf16 { // the error about a zero byte in a later line names its column
		head, _, _ = bytes.Cut(head, []byte("\n"))
	}
	if err == nil {
		err = checkText(head)
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	if bytes.HasPrefix(head, []byte(byteOrderMark)) && !d.utf16 {
		_, _ = text.Discard(len(byteOrderMark)) // it is buffered
	}
	return text, release, nil
}

// firstBytes returns what has arrived of an input: a pipe may have no more for a long time. It waits for enough to
// recognize a format, or for a whole line.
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

// formats lists file formats without lines. The patterns are matched against the first bytes in hexadecimal.
var formats = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{begins("(fffe0000|0000feff)"), "UTF-32. Convert it to UTF-8 first: iconv -f UTF-32 -t UTF-8"},
	{begins("(fffe|feff)"), "UTF-16. Convert it to UTF-8 first: iconv -f UTF-16 -t UTF-8"},
	{begins("fd377a585a00"), "compressed by xz. Decompress it first: xz -dc"},
	{begins("425a683.314159265359"), "compressed by bzip2. Decompress it first: bzip2 -dc"},
	{begins("04224d18"), "compressed by lz4. Decompress it first: lz4 -dc"},
	{begins("1f8b"), "compressed twice. Decompress it first: gzip -dc"},
	{begins("28b52ffd"), "compressed twice. Decompress it first: zstd -dc"},
	{begins("504b0304"), "a zip archive or a spreadsheet. Unpack it, or save it as CSV"},
	{begins("d0cf11e0"), "a spreadsheet or another Office document. Save it as CSV"},
	{begins("5041523115"), "a Parquet file. Convert it to JSON Lines first"},
	{begins(".{514}7573746172(00|20)(30|20)"), "a tar archive. Unpack it first, or load the output of tar -xOf"},
	{begins("..00..00"), "UTF-16 without a byte order mark. Convert it to UTF-8 first: iconv -f UTF-16LE -t UTF-8"},
	{begins("00..00"), "UTF-16 without a byte order mark. Convert it to UTF-8 first: iconv -f UTF-16BE -t UTF-8"},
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
		return fmt.Errorf("the file is binary: byte %d is 0. If it does consist of lines, append it with "+
			"COPY … (FORMAT lines)", zero+1)
	}
	return nil
}
