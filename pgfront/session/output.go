package session

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/outbox"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// Output gathers a session's messages, and hands them to its outbox. The session's goroutine owns it.
//
// Most messages are final, and Flush passes them on before the session waits for input. The answer to an INSERT is not
// final. For example, "INSERT 0 1" is written when the statement runs, but becomes true only when the append succeeds, and
// an error has to replace it otherwise. Such messages form a reply, which the outbox keeps until the outcome is known.
//
// A plain buffered writer would not do, because PostgreSQL's protocol answers in the order of the requests, while the
// outcomes of appends arrive later. So Output has to know where the uncertain messages begin, and be able to take them back.
type Output struct {
	buf  wire.Buffer
	box  *outbox.Outbox
	conn *socket.Conn

	gathering memory.Loan // memory for buffering more than spillEarlyAt bytes of rows
	spilled   bool        // the statement has sent some of its rows

	flushes    int       // how often Flush has sent messages
	quietSince time.Time // when a follower last got rows, or a heartbeat was last due

	reply *reply        // nil unless the last messages wait for an append that has yet to start
	kept  memory.Charge // the memory of messages that cannot be sent because the reply has gaps

	// held means that the results of postponed INSERTs are still missing from the buffer, at or after the offset
	// heldFrom. Nothing is sent until DropHeld is called.
	held     bool
	heldFrom int

	node     *Node
	settings *settings.Session
	account  *memory.Account
	encoding *encode.Text
	encoder  encode.Rows   // encodes rows according to the session's settings
	role     atomic.Uint32 // the rights.OID of current_user
}

// The following methods add messages, as the methods of wire.Buffer do. The slice that Begin returns starts with the
// earlier messages, so its caller must only append to it.

func (o *Output) Send(m pgproto3.BackendMessage)         { o.buf.Send(m) }
func (o *Output) Begin(kind byte) (buf []byte, mark int) { return o.buf.Begin(kind) }
func (o *Output) End(buf []byte, mark int)               { o.buf.End(buf, mark) }
func (o *Output) Raw(messages []byte)                    { o.buf.Raw(messages) }
func (o *Output) Len() int                               { return o.buf.Len() }
func (o *Output) Err() error                             { return o.buf.Err() }

// Sender is an outbox.Outbox without the methods that queue, resolve or abandon replies.
type Sender interface {
	Send(messages []byte) error
	InFlight() int
	SetWriteTimeout(time.Duration)
	Err() error
}

// Box returns the outbox.
func (o *Output) Box() Sender { return o.box }

// AwaitAppends waits until the appends of the session's earlier transactions have been answered.
func (o *Output) AwaitAppends(ctx context.Context) error { return o.box.AwaitAppends(ctx) }

// Hold stops messages from being sent, because a result that belongs at the current end of the buffer is not known
// yet. It returns that position, relative to the start of the held messages.
func (o *Output) Hold() (at int) {
	if !o.held {
		o.held, o.heldFrom = true, o.Len()
	}
	return o.Len() - o.heldFrom
}

// CopyHeld returns the messages from the first missing result on.
func (o *Output) CopyHeld() []byte { return bytes.Clone(o.buf.Bytes()[o.heldFrom:]) }

// DropHeld removes the held messages, if there are any, and allows sending again.
func (o *Output) DropHeld() {
	if o.held {
		o.buf.Truncate(o.heldFrom)
	}
	o.held = false
}

// Flush hands the buffered messages to the outbox, unless results are still missing from them. It also sends the
// messages of an open reply. If the append then fails, its error follows those messages instead of replacing them.
func (o *Output) Flush() {
	if o.Len() == 0 || o.held || o.reply.hasGaps() {
		return
	}
	_ = o.box.Send(o.buf.Bytes()) // the session's loop finds an error of the connection
	o.buf.Reset()
	o.flushes++
	if o.reply != nil {
		o.reply.from = 0
		o.reply.expose()
	}
}

const (
	// spillAt is how much output is buffered before it is sent without a Flush or Sync.
	spillAt = 64 << 10
	// spillEarlyAt is the lower limit that applies to rows while the node is short of memory.
	spillEarlyAt = 16 << 10
	// spillReplyAt is the limit for output that waits for an append.
	spillReplyAt = 256 << 10
)

// Gathers returns how many bytes of rows may be buffered before SpillRows has to be called.
func (o *Output) Gathers() int {
	if o.gathering.Bytes() > 0 {
		return spillAt
	}
	return spillEarlyAt
}

// spillWithin is like spill, but for the middle of a result. It may block for a long time, because the client may stop
// reading a large result.
func (o *Output) spillWithin(g *Group) error {
	if o.reply != nil || o.Len() < o.Gathers() {
		return o.spill(g)
	}
	if o.gathering.Try(3*spillAt) && o.Len() < spillAt { // covers the growing buffer and the socket's buffer
		return nil
	}
	if o.spilled || o.gathering.Bytes() == 0 {
		o.conn.CapUnsent(o.node.cfg.UnsentCap())
	}
	o.spilled = true
	o.account.Park() // the client may take any time to read
	o.Flush()
	return o.box.Err()
}

// SpillRows sends the buffered rows if they exceed the buffer's limit.
func (s Driver) SpillRows() error { return s.out.spillWithin(&s.tx.group) }

// endRows says that no more rows follow for now.
func (o *Output) endRows() {
	o.gathering.Repay()
	o.spilled = false
}

// spill sends the buffered messages if they exceed the buffer's limit. g is the transaction's group.
func (o *Output) spill(g *Group) error {
	limit := spillAt
	switch {
	case o.reply.hasGaps():
		return o.chargeForGaps()
	case o.reply.isRevisable(): // this limit is enough for RETURNING *, with the data in hex
		limit = spillReplyAt + 2*g.bytes + idRowBytes*len(g.payloads)
	case o.reply != nil:
		limit = spillReplyAt
	}
	if o.Len() < limit {
		return nil
	}
	o.Flush()
	return o.box.Err()
}

// reported counts an error that is about to be sent, and returns it in the client's terms. Any goroutine may call it.
func (o *Output) reported(err error) *pgerror.Error {
	return o.shown(o.node.countError(err))
}

// shown converts an error to the client's encoding. It removes the archive's address unless the session's role may
// see it.
func (o *Output) shown(e *pgerror.Error) *pgerror.Error {
	if public := archive.PublicDetail(e.Detail); public != e.Detail && !o.seesStore() {
		e = new(*e)
		e.Detail = public
	}
	return o.encoding.ReadableError(e)
}

func (o *Output) seesStore() bool {
	actor, ok := o.node.cfg.Catalog.Snapshot().Rights().Actor(rights.OID(o.role.Load()))
	return ok && actor.Has(rights.PgReadAllStats)
}

// Notice adds a notice or warning to the output, unless client_min_messages filters it out.
func (o *Output) Notice(severity string, e *pgerror.Error) {
	if o.settings.Wants(severity) {
		sendNotice(&o.buf, severity, o.shown(e))
	}
}

// Notify sends a notice at once, ahead of all messages that wait. Any goroutine may call it.
func (o *Output) Notify(severity string, e *pgerror.Error) {
	var out wire.Buffer
	sendNotice(&out, severity, o.shown(e))
	o.box.Notify(out.Bytes())
}

// sendNotice adds a NoticeResponse.
func sendNotice(out *wire.Buffer, severity string, e *pgerror.Error) {
	out.Send(&pgproto3.NoticeResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: e.Code,
		Message: e.Message, Detail: e.Detail, Hint: e.Hint, ConstraintName: e.Constraint, DataTypeName: e.Facts,
	})
}

// SendColumns answers a Describe message. If fields is nil, the answer says that the statement returns no rows.
func (o *Output) SendColumns(fields []query.Field, formats []int16) error {
	if fields == nil {
		o.Send(&pgproto3.NoData{})
		return nil
	}
	return o.SendRowDescription(fields, formats)
}

// RetractColumns removes the description of the given columns if it is the last message in the buffer and has not
// been sent. It reports whether it did.
func (o *Output) RetractColumns(fields []query.Field, formats []int16) bool {
	end := o.Len()
	found := o.SendColumns(fields, formats) == nil && bytes.HasSuffix(o.buf.Bytes()[:end], o.buf.Bytes()[end:])
	if found {
		end -= o.Len() - end
	}
	o.buf.Truncate(end)
	return found
}

// SendRowDescription sends a RowDescription message. The formats are those of the Bind message.
func (o *Output) SendRowDescription(fields []query.Field, formats []int16) error {
	buf, mark := o.Begin('T')
	buf = binary.BigEndian.AppendUint16(buf, uint16(len(fields)))
	for i, f := range fields {
		var err error
		if buf, err = o.encoder.Codec().Append(buf, datum.NameOID, datum.TextFormat, datum.String(f.Name)); err != nil {
			return err
		}
		buf = append(buf, 0)
		buf = binary.BigEndian.AppendUint32(buf, uint32(f.TableOID))
		buf = binary.BigEndian.AppendUint16(buf, uint16(f.Attnum))
		buf = binary.BigEndian.AppendUint32(buf, uint32(f.Type))
		buf = binary.BigEndian.AppendUint16(buf, uint16(f.Size))
		buf = binary.BigEndian.AppendUint32(buf, uint32(f.Typmod))
		buf = binary.BigEndian.AppendUint16(buf, uint16(encode.FormatOf(formats, i)))
	}
	o.End(buf, mark)
	return nil
}

func (o *Output) SendRow(ctx context.Context, fields []query.Field, formats []int16, row []query.Value) error {
	return o.encoder.WriteRow(ctx, &o.buf, fields, formats, row)
}

func (o *Output) SendTag(tag string) { writeTag(&o.buf, tag) }

func writeTag(out *wire.Buffer, tag string) {
	buf, mark := out.Begin('C')
	out.End(append(append(buf, tag...), 0), mark)
}
