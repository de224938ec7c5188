package copying

import (
	"context"

	"github.com/walle-log/walle/query/copyformat"
)

// Client is the other end of one COPY. Package pgfront implements it with the messages of the protocol, so a COPY sees
// only data. It can neither read a message of the next statement, nor write one of another kind.
type Client interface {
	// Receive asks the client for rows, and passes its data to a Receiver, up to the end of the data or the first error.
	Receive(ctx context.Context, rows Layout, to Receiver) error

	// BeginOut announces rows to the client.
	BeginOut(rows Layout)
	// NewData returns a buffer. The caller appends data to it, and passes the result to SendData. To avoid a copy, the
	// buffer starts with earlier messages, which the caller must not change. Data that is never passed to SendData is
	// discarded.
	NewData() []byte
	SendData(buf []byte)
	// Spill writes the data so far to the connection if there is much of it. That may wait for the client.
	Spill() error
	// EndOut says that no more data follows.
	EndOut()
}

// Layout is what a client is told about the rows of a COPY.
type Layout struct {
	Format  copyformat.Format
	Columns int
}

// Receiver takes the data of a COPY … FROM STDIN. An error of any method ends Client.Receive.
type Receiver interface {
	// BeforeRead is called before each message is read. The parameter mayWait means that the message is not buffered
	// yet, so the read may block.
	BeforeRead(ctx context.Context, mayWait bool) error
	// Data takes some data, which may end within a row. The bytes are valid only during the call.
	Data(ctx context.Context, data []byte) error
	// Done is called at the end of the data.
	Done(ctx context.Context) error
	// Aborted returns the error for a COPY that the client has aborted with the given reason.
	Aborted(reason error) error
}
