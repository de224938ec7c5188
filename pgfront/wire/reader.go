package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/internal/idle"
)

const (
	// StartupMax is the maximum length of a message before the client has logged in.
	StartupMax = 10_000
	// lengthMax bounds every message of a session. A greater length is taken as a
	// sign that client and server disagree about where a message begins.
	lengthMax = 1 << 30

	// bufferSize is the most that is read at once. Longer messages get memory of their own.
	bufferSize = 64 << 10
	// startupSize is the size of the small buffer, which is used before the login and while the client sends little.
	startupSize = 5 + StartupMax
	// ShortMax is the length of the longest message that Message returns directly. A longer one causes a LongError.
	ShortMax = bufferSize - 5
	// growth is how much memory a long message is given before its bytes have arrived.
	growth = 1 << 20
)

// ErrLength is wrapped by errors about an impossible length. The rest of the
// connection's input has no meaning then.
var ErrLength = errors.New("invalid message length")

// LongError reports a message that is longer than ShortMax. Its body has not been read. The caller must call Long or
// Skip.
type LongError struct{ Length int }

func (e *LongError) Error() string { return fmt.Sprintf("message of %d bytes", e.Length) }

// Reader cuts a connection's input into messages. One goroutine uses it.
type Reader struct {
	src        io.Reader
	buf        []byte // the input; buf[start:end] is not consumed yet
	start, end int
	max        int                 // the maximum length of a message
	small      []byte              // the small buffer; r.buf is this buffer unless the large one is in use
	large      idle.Buffer[[]byte] // holds the large buffer while the small one is in use
	long       idle.Buffer[[]byte] // holds the buffer for the body of a long message
	calm       bool                // the last read would have fit in the small buffer
	left       int                 // bytes of a long message that have not been read
	loan       borrowed.Loan       // covers the last body that was returned
	offset     int64               // see Offset
}

// NewReader reads from src. Until Admit, messages are at most StartupMax long.
func NewReader(src io.Reader) *Reader {
	small := make([]byte, startupSize)
	return &Reader{src: src, buf: small, small: small, max: StartupMax}
}

// Admit allows long messages from now on.
func (r *Reader) Admit() { r.max = lengthMax }

// First returns the first byte of the next message, without consuming it.
func (r *Reader) First() (byte, error) {
	head, err := r.peek(1)
	if err != nil {
		return 0, err
	}
	return head[0], nil
}

// Continue makes the Reader go on with another source, and forget what it has read ahead.
func (r *Reader) Continue(src io.Reader) { r.src, r.start, r.end = src, 0, 0 }

// Buffered reports whether another message has begun to arrive: the client goes on
// without waiting for an answer.
func (r *Reader) Buffered() bool { return r.left == 0 && r.end > r.start }

// BufferedOtherThan reports whether a message of a kind other than the given ones has begun to arrive.
func (r *Reader) BufferedOtherThan(kinds string) bool {
	for at := r.start; r.left == 0 && at < r.end; at += 1 + int(binary.BigEndian.Uint32(r.buf[at+1:])) {
		if strings.IndexByte(kinds, r.buf[at]) < 0 {
			return true
		}
		if r.end-at < 5 {
			break
		}
	}
	return false
}

// Ready reports whether the whole next message has arrived, so that Message will not wait.
func (r *Reader) Ready() bool {
	have := r.end - r.start
	return r.left == 0 && have >= 5 && have-1 >= int(binary.BigEndian.Uint32(r.buf[r.start+1:]))
}

// Peek returns the next message without consuming it, if Ready is true and the message has a valid length.
func (r *Reader) Peek() (kind byte, body []byte, ok bool) {
	if !r.Ready() {
		return 0, nil, false
	}
	message := r.Rest()[:1+binary.BigEndian.Uint32(r.Rest()[1:])]
	if len(message) < 5 {
		return 0, nil, false
	}
	return message[0], message[5:], true
}

// ExecuteFollows reports whether an Execute has arrived, with only a Bind and a Describe of a portal before it.
func (r *Reader) ExecuteFollows() bool {
	rest := NewBody(r.Rest())
	kind := rest.Byte()
	if kind == 'B' {
		rest.Bytes(int(rest.Int32()) - 4)
		kind = rest.Byte()
	}
	if kind == 'D' {
		if body := rest.Bytes(int(rest.Int32()) - 4); len(body) > 0 && body[0] == 'P' {
			kind = rest.Byte()
		}
	}
	return kind == 'E' && !rest.Broken()
}

// Offset returns the number of input bytes up to the end of the current message.
func (r *Reader) Offset() int64 { return r.offset }

// Rest returns the input that was read ahead, without consuming it. It is valid until the next read.
func (r *Reader) Rest() []byte { return r.buf[r.start:r.end] }

// Startup returns the body of a message without a type: StartupMessage,
// SSLRequest, GSSENCRequest, CancelRequest. It is valid until the next call.
func (r *Reader) Startup() ([]byte, error) {
	head, err := r.peek(4)
	if err != nil {
		return nil, err
	}
	return r.body(head, 4)
}

// Message returns a message's type and body. The body is valid until the next call. An io.EOF means that the client is
// gone between two messages. With a *LongError, Message still returns the type, and the caller must then call Long or
// Skip.
func (r *Reader) Message() (kind byte, body []byte, err error) {
	r.loan.End()
	head, err := r.peek(5)
	if err != nil {
		return 0, nil, err
	}
	kind = head[0]
	body, err = r.body(head[1:], 5)
	return kind, body, err
}

// ErrFull is returned by Fill when the buffer has no room for more input.
var ErrFull = errors.New("input buffer full")

// Fill waits for input without consuming any, so that a session which is busy notices when its client is gone. Fill
// invalidates the body that Message has returned last.
func (r *Reader) Fill() error {
	r.loan.End()
	if r.start > 0 {
		copy(r.buf, r.buf[r.start:r.end])
		r.start, r.end = 0, r.end-r.start
	}
	if r.end == len(r.buf) && !r.grow() {
		return ErrFull
	}
	_, err := r.read()
	return err
}

// read waits for input. It changes to the large buffer when the small one is full, and back when the client sends little.
func (r *Reader) read() (int, error) {
	if r.end == 0 && r.calm && len(r.buf) == bufferSize {
		r.large.Put(&r.buf)
		r.buf = r.small
	}
	n, err := r.src.Read(r.buf[r.end:])
	r.end += n
	r.calm = r.end < startupSize
	if err != nil || r.end < len(r.buf) || r.hasLong() || !r.grow() {
		return n, err
	}
	// Callers look ahead for a Sync. Read on, so that they see as much input as if the buffer had been large all along.
	if src, ok := r.src.(interface{ HasInput() bool }); ok && src.HasInput() {
		more, err := r.read()
		return n + more, err
	}
	return n, nil
}

// hasLong reports whether a long message has begun in the small buffer. The session may have to wait for memory before it
// reads such a message.
func (r *Reader) hasLong() bool {
	for at := r.start; len(r.buf) < bufferSize && r.left == 0 && at+5 <= r.end; {
		length := binary.BigEndian.Uint32(r.buf[at+1:])
		if length >= bufferSize {
			return true
		}
		at += 1 + int(length)
	}
	return false
}

// grow changes to the large buffer, and reports whether it has done so.
func (r *Reader) grow() bool {
	if len(r.buf) == bufferSize || r.max == StartupMax {
		return false
	}
	r.large.Take(&r.buf)
	if len(r.buf) < bufferSize {
		r.buf = make([]byte, bufferSize)
	}
	copy(r.buf, r.small[:r.end])
	return true
}

// body consumes a message, and returns its body. The parameter length is the message's length field, and head is the size
// of its header.
func (r *Reader) body(length []byte, head int) ([]byte, error) {
	n := int64(int32(binary.BigEndian.Uint32(length))) - 4
	switch {
	case n < 0:
		return nil, fmt.Errorf("%w: %d", ErrLength, n+4)
	case n > int64(r.max):
		return nil, fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrLength, n, r.max)
	case int(n) > bufferSize-head:
		r.offset += int64(head) + n
		r.start += head
		r.left = int(n)
		return nil, &LongError{Length: int(n)}
	}
	frame, err := r.peek(head + int(n))
	if err != nil {
		return nil, unexpected(err)
	}
	r.offset += int64(len(frame))
	r.start += len(frame)
	return r.loan.Lend(frame[head:]), nil
}

// Skip discards the unread rest of a long message, if there is any.
func (r *Reader) Skip() error {
	if r.left == 0 {
		return nil
	}
	have := min(r.left, r.end-r.start)
	r.start += have
	if _, err := io.CopyN(io.Discard, r.src, int64(r.left-have)); err != nil {
		return unexpected(err)
	}
	r.left = 0
	return nil
}

// peek returns the next n bytes, n <= bufferSize, without consuming them.
func (r *Reader) peek(n int) ([]byte, error) {
	if n > len(r.buf) {
		r.grow()
	}
	for r.end-r.start < n {
		if r.start > 0 && r.start+n > len(r.buf) || r.start == r.end {
			copy(r.buf, r.buf[r.start:r.end])
			r.start, r.end = 0, r.end-r.start
		}
		m, err := r.read()
		if m == 0 && err != nil {
			if err == io.EOF && r.end > r.start {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return r.buf[r.start : r.start+n], nil
}

// Long returns the body of a long message, which is valid until the next call. It reads into memory that grows as the
// bytes arrive. Before each growth it calls the function room with the new size. If that function returns an error, the
// caller must call Skip.
func (r *Reader) Long(room func(bytes int) error) ([]byte, error) {
	n := r.left
	var body []byte
	r.long.Take(&body)
	for r.left > 0 {
		have := len(body)
		want := min(n, have+max(growth, have))
		if cap(body) < want {
			if err := room(want); err != nil {
				return nil, err
			}
			body = append(make([]byte, 0, want), body...)
		}
		buffered := copy(body[have:want], r.buf[r.start:r.end])
		r.start += buffered
		m, err := io.ReadFull(r.src, body[have+buffered:want])
		body = body[:have+buffered+m]
		r.left -= buffered + m
		if err != nil {
			return nil, unexpected(err)
		}
	}
	if cap(body) <= growth {
		r.long.Put(new(body[:0]))
		body = r.loan.Lend(body)
	}
	return body, nil
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
