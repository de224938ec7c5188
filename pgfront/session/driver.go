package session

import (
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/lifecycle"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
)

// Driver is the protocol's handle on a session. Besides all methods of Session, it has the methods that move the
// session from message to message (steps.go) or end it (end.go), and it has the connection, the client's input and the
// whole output.
//
// For example, for an Execute the protocol calls Begin, runs the plan, and sends the result through Out, or reports the
// error with Fail. At the Sync it calls EndBatch, which commits the implicit transaction and sends ReadyForQuery.
//
// One type with all methods would be shorter. But a statement that called EndBatch would commit half a transaction, and one
// that read a message would race with the protocol for the input. With two types, such a statement does not compile: it
// gets only the Session, and NewSession is the only source of a Driver.
type Driver struct{ *driven }

// driven gives the field of Driver a private name. If it were exported, any package could write Driver{s}.
type driven = Session

// Session returns the session as statements get it.
func (s Driver) Session() *Session { return s.driven }

// These methods return the parts of a session that statements either cannot reach, or reach only through the interfaces
// of parts.go.

func (s Driver) Conn() *socket.Conn         { return s.conn }
func (s Driver) Reader() *wire.Reader       { return s.reader }
func (s Driver) Out() *Output               { return &s.out }
func (s Driver) Encoding() *encode.Text     { return &s.encoding }
func (s Driver) Broken() error              { return s.broken }
func (s Driver) Life() *lifecycle.Lifecycle { return &s.life }
func (s Driver) Batch() *Batch              { return &s.batch }
func (s Driver) Meter() *Meter              { return &s.meter }
func (s Driver) Unlimited() *UnlimitedWaits { return &s.unlimited }
