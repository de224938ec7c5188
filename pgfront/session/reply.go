package session

import (
	"context"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/outbox"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// reply is the output that waits for the append of an implicit transaction. It begins with the answer to the first
// INSERT, and ends with ReadyForQuery:
//
//	ParseComplete  BindComplete | INSERT 0 1  BindComplete  [DataRow  INSERT 0 1]  ReadyForQuery
//	                           from                          span
//
// If the append fails, its error replaces everything after the offset from. A span holds the messages that show values
// which the append assigns, such as entry ids. It is written again when those values become known, or change. A span
// whose values are not known yet is a gap: see reply_results.go.
//
// Until the transaction ends, the messages are in the session's output, and the session's goroutine owns the reply. It
// ends in one of three ways:
//
//	Output.queue     at the Sync. The outbox writes it once the append is resolved, while the session goes on
//	Output.release   the session has waited for the append itself, or none will follow: it becomes ordinary output
//	Output.discard   the append will not succeed
type reply struct {
	outbox.Ticket
	// out is the session's output. After Output.queue, the reply uses only those of its methods that any goroutine may
	// call.
	out *Output
	// from is the offset in the output at which the reply begins. It is 0 after a flush, which has sent everything
	// before the reply.
	from int
	// results is nil unless a statement shows values that the append assigns, such as ids. ROLLBACK resets it, and so
	// does Output.queue if the messages are final. So a queued reply has results if and only if it has gaps.
	results *results
	// reports is a copy of the reply's ParameterStatus messages, which an error must not replace. It only grows.
	reports []byte

	// The session sets the following fields once, at the Sync and before the append starts. From then on they are read
	// by the goroutine that resolves the append, and by the outbox's goroutine.
	stream  replication.StreamID // names the stream in the error of an abandoned wait
	series  *sequencer.Session   // the session's appends to shared streams, which Abandon gives up; nil unless shared
	inserts usage.Inserts        // the statements whose statistics record the outcome
	rows    int                  // the number of rows in the group

	// messages is the whole output at the Sync, so r.from and the spans are offsets into it. Output.queue sets this
	// field, and hands it to the outbox's goroutine.
	messages []byte
	inline   [32]byte // memory for the field messages, which is enough for the answer to one INSERT
}

// hasGaps reports whether some spans cannot be written before the append. r may be nil.
func (r *reply) hasGaps() bool {
	return r != nil && r.results != nil && !r.results.known && len(r.results.spans) > 0
}

// isRevisable reports whether the results show a predicted term, and the client has seen none of them. r may be nil.
func (r *reply) isRevisable() bool {
	return r != nil && r.results != nil && r.results.known && !r.results.exposed
}

// expose notes that the client may have seen the results, so that they cannot be revised.
func (r *reply) expose() {
	if r.results != nil {
		r.results.exposed, r.results.flushed = true, true
	}
}

// fixTerm notes that a query has shown the predicted term. No result can be revised then, not even that of a later
// INSERT. r may be nil.
func (r *reply) fixTerm() {
	if r == nil {
		return
	}
	if r.results == nil {
		r.results = &results{known: true}
	}
	r.results.exposed = true
}

// resolve counts the outcome of the append, and lets the outbox write the reply. Any goroutine may call it.
func (r *reply) resolve(versions []int64, err error) {
	if err != nil {
		r.inserts.Failed()
	} else {
		r.inserts.Appended(r.rows, versions)
	}
	r.out.box.Resolve(r, err)
}

// Write implements outbox.Reply.
func (r *reply) Write(out *wire.Buffer, err error) {
	switch {
	case err != nil:
		out.Raw(r.messages[:r.from])
		out.Raw(r.reports)
		out.SendError("ERROR", r.out.reported(err))
		out.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	case r.results != nil:
		// Queued results have only numbers and times, which can always be computed and encoded.
		_ = r.results.evaluate(context.Background(), nil)
		_ = r.results.write(context.Background(), out, r.messages)
	default:
		out.Raw(r.messages)
	}
}

// Size implements outbox.Reply.
func (r *reply) Size() int {
	if r.results == nil {
		return len(r.messages)
	}
	return len(r.messages) + r.results.growth
}

// Abandon implements outbox.Reply.
func (r *reply) Abandon() error {
	if r.series != nil {
		r.series.Abandon()
	}
	return ErrAbandoned(r.stream)
}

// ErrAbandoned returns the error for a client that cancels while its append waits for a quorum. The outcome is
// unknown.
func ErrAbandoned(stream replication.StreamID) error {
	return &engine.Error{Op: "append", Stream: stream, Kind: engine.KindUnknown,
		Detail: "The statement was cancelled while it waited for its quorum."}
}

// openReply returns the reply of the transaction. If there is no reply yet, one begins at the current end of the
// output.
func (o *Output) openReply() *reply {
	if o.reply == nil {
		o.reply = &reply{out: o, from: o.Len()}
	}
	return o.reply
}

// BeginReply is called when an implicit transaction has buffered rows. The following messages are held until the
// append's outcome is known.
func (o *Output) BeginReply() { o.openReply() }

// HasGaps reports whether the output has gaps, so that nothing can be sent before the transaction's append.
func (o *Output) HasGaps() bool { return o.reply.hasGaps() }

// report tells the client the value of a parameter.
func (o *Output) report(name, value string) {
	from := o.Len()
	o.Send(&pgproto3.ParameterStatus{Name: name, Value: o.encoding.Readable(value)})
	if r := o.reply; r != nil {
		r.reports = append(r.reports, o.buf.Bytes()[from:]...)
	}
}

// queue hands the output to the outbox, as the messages of its reply. It returns false if the client has gone.
func (o *Output) queue() bool {
	r := o.reply
	if !r.hasGaps() { // the messages are final
		r.results = nil
	}
	r.messages = append(r.inline[:0], o.buf.Bytes()...)
	o.release()
	o.buf.Reset() // reset the buffer first, so that a large buffer is not kept while Queue waits
	return o.box.Queue(r) == nil
}

// release ends the reply, if there is one, and keeps its messages.
func (o *Output) release() {
	o.reply = nil
	o.kept.Release()
}

// discard ends the reply, if there is one, and removes its messages.
func (o *Output) discard() {
	if o.reply != nil {
		o.buf.Truncate(o.reply.from)
		o.Raw(o.reply.reports)
	}
	o.release()
}
