package encode

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Inside the server, all text is UTF-8. This file converts the texts of clients that use another encoding. Column
// values are the exception: the session's codec converts those.

// Text converts texts from and to the client's encoding.
type Text struct {
	client atomic.Pointer[datum.Encoding] // nil while texts need no conversion
}

// Converting returns the encoding with the given name, or nil if texts in that encoding need no conversion.
func Converting(name string) *datum.Encoding {
	if e := datum.FindEncoding(name); e != nil && e.Converts() {
		return e
	}
	return nil
}

// Set sets the client's encoding. nil means that texts need no conversion.
func (e *Text) Set(client *datum.Encoding) { e.client.Store(client) }

// clientStrings says where the strings are in each type of message. The field skip is the number of bytes before the
// first string, and the field count is the number of strings.
var clientStrings = [256]struct{ skip, count int }{
	'Q': {0, 1}, 'P': {0, 2}, 'B': {0, 2}, 'E': {0, 1}, 'D': {1, 1}, 'C': {1, 1}, 'f': {0, 1},
}

// Decode converts the strings of a message to UTF-8.
func (e *Text) Decode(kind byte, body []byte) ([]byte, error) {
	client := e.client.Load()
	if client == nil {
		return body, nil
	}
	start := min(clientStrings[kind].skip, len(body))
	end := start
	for range clientStrings[kind].count {
		n := bytes.IndexByte(body[end:], 0)
		if n < 0 {
			return body, nil // the message's handler reports the malformed message
		}
		end += n + 1
	}
	if datum.IsASCII(body[start:end]) {
		return body, nil
	}
	texts, err := decodeStrings(client, body[start:end])
	return slices.Concat(body[:start], texts, body[end:]), err
}

// decodeStrings converts a sequence of strings, each of which ends with a zero byte.
func decodeStrings(client *datum.Encoding, strings []byte) ([]byte, error) {
	var out []byte
	for text := range bytes.SplitSeq(strings, []byte{0}) {
		decoded, err := client.Decode(text)
		if err != nil {
			return nil, err
		}
		out = append(append(out, decoded...), 0)
	}
	return out[:len(out)-1], nil // remove the zero byte that the loop has added after the final piece
}

// Readable converts a text to the client's encoding. A character that the encoding lacks becomes a question mark,
// because failing would replace the original error's SQLSTATE. Any goroutine may call it.
func (e *Text) Readable(text string) string {
	if client := e.client.Load(); client != nil {
		return client.Readable(text)
	}
	return text
}

// ReadableError applies Readable to all texts of an error or notice, and also makes them printable.
func (e *Text) ReadableError(told *pgerror.Error) *pgerror.Error {
	out := told.Printable()
	out.Message, out.Detail = e.Readable(out.Message), e.Readable(out.Detail)
	out.Hint, out.Context = e.Readable(out.Hint), e.Readable(out.Context)
	return out
}
