// Package usertext reads text as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark.
//
// To test it: go test ./internal/usertext
package usertext

import (
	"io"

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
