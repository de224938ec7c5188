package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/internal/idle"
	"github.com/walle-log/walle/query/pgerror"
)

// Buffer gathers messages for a client. The zero value is empty. One goroutine
// uses it.
type Buffer struct {
	buf   []byte
	err   error
	large idle.Buffer[[]byte] // keeps a large buffer after Reset, for reuse
}

// Send adds a message. A message that cannot be encoded is left out, and Err then returns the error.
func (b *Buffer) Send(m pgproto3.BackendMessage) {
	buf, err := m.Encode(b.room())
	if err != nil {
		b.err = fmt.Errorf("encode %T: %w", m, err)
		return
	}
	b.buf = buf
}

// SendError adds an ErrorResponse.
func (b *Buffer) SendError(severity string, e *pgerror.Error) {
	b.Send(&pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: e.Code,
		Message: e.Message, Detail: e.Detail, Hint: e.Hint, Where: e.Context, Position: int32(e.Position),
		SchemaName: e.Schema, TableName: e.Table, ColumnName: e.Column, ConstraintName: e.Constraint, Routine: e.Routine,
		DataTypeName: e.Facts,
	})
}

// Err returns the error of the last message that could not be encoded, or nil.
func (b *Buffer) Err() error { return b.err }

// Begin starts a message of the given kind, and returns the buffer. The caller appends the body, and passes the
// result to End. Building the message in place saves a copy.
func (b *Buffer) Begin(kind byte) (buf []byte, mark int) {
	buf = b.room()
	return append(buf, kind, 0, 0, 0, 0), len(buf)
}

// End completes the message that Begin started. A message that is abandoned between Begin and End leaves no trace.
func (b *Buffer) End(buf []byte, mark int) {
	binary.BigEndian.PutUint32(buf[mark+1:], uint32(len(buf)-mark-1))
	b.buf = buf
}

// Raw adds bytes that are whole messages already.
func (b *Buffer) Raw(messages []byte) { b.buf = append(b.room(), messages...) }

// Len returns the number of bytes in the buffer.
func (b *Buffer) Len() int { return len(b.buf) }

// Bytes are the messages. They are valid until the buffer is used again.
func (b *Buffer) Bytes() []byte { return b.buf }

// Truncate discards all but the first n bytes of the buffer.
func (b *Buffer) Truncate(n int) { b.buf = b.buf[:n] }

// room returns the buffer to append to.
func (b *Buffer) room() []byte {
	if b.buf == nil {
		b.large.Take(&b.buf)
	}
	return b.buf
}

// keptCapacity is how much memory an empty buffer holds on to.
const keptCapacity = 8 << 10

// Reset empties the buffer. Memory beyond keptCapacity is kept only until the next garbage collection, and is dropped
// at once if it is large and was mostly unused.
func (b *Buffer) Reset() {
	used := len(b.buf)
	b.buf = borrowed.Reuse(b.buf)
	switch size := cap(b.buf); {
	case size <= keptCapacity:
	case size > 2*bufferSize && used < size/4:
		b.buf = nil
	default:
		b.large.Put(&b.buf)
	}
}
