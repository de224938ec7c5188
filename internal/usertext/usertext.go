// Package usertext reads text as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark.
//
// To test it: go test ./internal/usertext
package usertext

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns a text without its byte order mark, and converts UTF-16 to UTF-8. Half a character of UTF-16 becomes
// Replacement. An input without a mark stays as it is, valid UTF-8 or not. The first Read waits for three bytes.
func NewReader(from io.Reader) io.Reader {
	return transform.NewReader(from, unicode.BOMOverride(transform.Nop))
}

// Replacement is the character U+FFFD.
const Replacement = "\ufffd"

// ErrTooLong is the error of ReadAll for a text beyond its limit.
var ErrTooLong = errors.New("the file is too long")

// ReadAll returns the text of a file, which may have up to most bytes as UTF-8. It refuses what is clearly no text.
func ReadAll(file io.Reader, most int64) (string, error) {
	var saved bytes.Buffer
	data, err := io.ReadAll(io.LimitReader(NewReader(io.TeeReader(file, &saved)), most+1))
	switch replacement := []byte(Replacement); {
	case err != nil:
	case int64(len(data)) > most:
		err = ErrTooLong
	case bytes.Contains(data, replacement) && !bytes.Contains(saved.Bytes(), replacement):
		err = errors.New("the file is UTF-16, and has half a character or U+FFFD; if it is not damaged, save it as UTF-8")
	case bytes.IndexByte(data, 0) >= 0:
		err = errors.New("the file is not text in UTF-8, or in UTF-16 with a byte order mark; unpack it, or save it as UTF-8")
	}
	const endOfFileInDOS = "\x1a"
	return strings.TrimSuffix(string(data), endOfFileInDOS), err
}

// EncodeLike encodes a text like the file whose content is saved, with the same byte order mark and line endings.
func EncodeLike(saved []byte, text string) ([]byte, error) {
	encoding := unicode.UTF8
	switch {
	case bytes.HasPrefix(saved, []byte("\xef\xbb\xbf")):
		encoding = unicode.UTF8BOM
	case bytes.HasPrefix(saved, []byte("\xff\xfe")):
		encoding = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case bytes.HasPrefix(saved, []byte("\xfe\xff")):
		encoding = unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	}
	former, err := encoding.NewDecoder().Bytes(saved)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(former, []byte("\r\n")) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	return encoding.NewEncoder().Bytes([]byte(text))
}
