package session

import (
	"context"
	"slices"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/sequencer"
)

// results are the results in a reply that show what the append assigns: ids, term, time, versions, or the number of
// rows that ON CONFLICT has not skipped. Execute has to answer before the append starts. How it does so depends on
// the kind of stream.
//
// For a claimed stream the values can be predicted, so the results are written at once. But the writer's term may
// increase before the writer accepts the group, and the writer then refuses the group. Unless the client has seen the
// results, the session rewrites them and appends again.
//
// For a shared stream only the sequencer knows the values. The results are left as gaps in the output, and nothing is
// sent until the gaps are filled. A client that needs such a result before the Sync gets an error. Appending early for
// such a client would break up the transaction.
type results struct {
	list    []*insertResult // in the order of their rows
	spans   []span          // in the order of the messages
	known   bool            // the results' rows are known, or predicted
	exposed bool            // the results cannot be revised any more
	flushed bool            // the client may have seen some of them

	outcome sequencer.Result // the append's outcome, for the next call of evaluate
	growth  int              // about how many bytes the gaps of a queued reply will have
}

// Returning is what a reply needs from an INSERT in order to write the INSERT's result, once the append has assigned
// the values that the result shows.
type Returning interface {
	// Target returns the stream as it was when the statement was planned.
	Target() *state.Desc
	HasReturning() bool
	// Columns describe the rows of RETURNING.
	Columns() []query.Field
	// OnlyIDs returns the index in IDColumns of each RETURNING column, or nil if RETURNING lists anything else. The
	// outbox's goroutine can write only results that consist of such columns, or have no RETURNING.
	OnlyIDs() []int
	// RowOf returns the row that RETURNING reads.
	RowOf(e EntryRow, data []byte) ([]query.Value, error)
}

// insertResult is the result of one INSERT in a reply.
type insertResult struct {
	all      *results
	plan     Returning
	from, to int // the range of the INSERT's rows in the group

	deferred query.Deferred  // nil unless RETURNING has to be evaluated
	early    [][]query.Value // for each row, the values that RETURNING has evaluated while the INSERT ran; or nil

	appended int64
	rows     [][]query.Value // the rows of RETURNING; a portal that sends predicted rows shares them
	written  int             // how many of those rows have been written
}

// span is the place in a reply's messages that holds the answer to one Execute.
type span struct {
	result   *insertResult
	from, to int
	most     int64 // the row limit of the Execute; 0 means no limit
	formats  []int16
	encoder  encode.Rows // the encoder with the settings that applied at that Execute
}

const (
	// maxBehindGap limits the output of a reply with gaps.
	maxBehindGap = 32 << 20
	// The outbox fills the gaps only if the group and the output are within these limits.
	maxQueuedRows, maxQueuedBytes = 256, 16 << 10
	// idRowBytes is about the size of a row of ids.
	idRowBytes = 128
)

// addResult adds the result of an INSERT to the reply.
func (r *reply) addResult(result *insertResult) {
	if r.results == nil {
		r.results = &results{known: !result.plan.Target().Shared}
	}
	result.all = r.results
	r.results.list = append(r.results.list, result)
}

// PredictedResult returns the result of an INSERT into a claimed stream, in an implicit transaction. The INSERT's rows
// begin at the index start in the group. The parameter rows holds the RETURNING rows with the predicted term, and the
// function revise recomputes a row if the term increases. If fixesTerm is true, the rows cannot be recomputed, so the
// append must use the predicted term.
func (s *Session) PredictedResult(plan Returning, start int, rows [][]query.Value, revise query.Deferred, fixesTerm bool) *Result {
	out := RowResult(InsertTag, rows...)
	out.insert = &insertResult{plan: plan, from: start, to: len(s.tx.group.payloads), rows: rows,
		deferred: revise, early: slices.Clone(rows)}
	s.out.openReply().addResult(out.insert)
	if fixesTerm {
		s.out.reply.fixTerm()
	}
	return out
}

// DeferredResult is PredictedResult for a shared stream, where the result has to wait for the append. The parameter
// early holds the RETURNING values that were evaluated during the INSERT, and the parameter rest evaluates the
// remaining values. Both may be nil.
func (s *Session) DeferredResult(plan Returning, start int, early [][]query.Value, rest query.Deferred) *Result {
	insert := &insertResult{plan: plan, from: start, to: len(s.tx.group.payloads), early: early, deferred: rest}
	s.out.openReply().addResult(insert)
	return &Result{insert: insert}
}

// IsDeferred reports whether the result has to be sent with SendOrLeaveGap.
func (r *Result) IsDeferred() bool { return r.insert != nil && r.Rows == nil }

// Withdraw takes back the latest result, if the client is not going to get it.
func (r *Result) Withdraw() {
	if r.insert != nil {
		all := r.insert.all
		all.list = all.list[:len(all.list)-1]
	}
}

// Expose records that the result's rows are sent in messages that cannot be rewritten later, such as the answer to
// FETCH.
func (r *Result) Expose() {
	if r.insert != nil {
		r.insert.all.exposed = true
	}
}

// NoteSent records that the messages from the given offset on answer an Execute of r, in case they have to be written
// again.
func (o *Output) NoteSent(r *Result, from int, most int64, formats []int16) {
	if r.insert != nil {
		r.insert.all.addSpan(span{result: r.insert, from: from, to: o.Len(), most: most, formats: formats, encoder: o.encoder})
	}
}

// addSpan notes where the answer to an Execute is.
func (all *results) addSpan(at span) { all.spans = append(all.spans, at) }

// SendOrLeaveGap answers an Execute of an INSERT into a shared stream.
func (o *Output) SendOrLeaveGap(ctx context.Context, deferred *Result, most int64, formats []int16) error {
	r := deferred.insert
	at := span{result: r, from: o.Len(), to: o.Len(), most: most, formats: formats, encoder: o.encoder}
	switch {
	case r.all.known: // a later statement has made the session append
		return at.write(ctx, &o.buf)
	case o.reply == nil || o.reply.results != r.all: // an error has dropped the INSERT's rows
		return failure.ErrInFailed
	}
	r.all.addSpan(at)
	return o.chargeForGaps()
}

// chargeForGaps charges the session for output that has gaps, including the memory that filling the gaps will need.
func (o *Output) chargeForGaps() error {
	switch size := o.Len() + len(o.reply.results.spans)*idRowBytes; {
	case size > maxBehindGap:
		return errTooMuchHeld
	case size > spillAt:
		return o.kept.Keep(o.account, int64(size))
	}
	return nil
}

// MustHaveNoGaps returns an error if the output has gaps. Call it before anything that would prevent the gaps from
// being filled.
func (o *Output) MustHaveNoGaps() error {
	if o.reply.hasGaps() {
		return errResultHeld
	}
	return nil
}

// prepareGaps prepares the reply so that the outbox's goroutine can fill its gaps after the append. The parameter rows
// is the number of rows in the group. It returns false if only the session can fill the gaps.
func (o *Output) prepareGaps(rows int) bool {
	all := o.reply.results
	evaluates := func(at span) bool { return at.result.plan.HasReturning() && at.result.plan.OnlyIDs() == nil }
	if rows > maxQueuedRows || o.Len() > maxQueuedBytes || slices.ContainsFunc(all.spans, evaluates) {
		return false
	}
	for i, at := range all.spans { // each span gets a copy of the codec, because the session goes on using its own
		all.spans[i].encoder = at.encoder.Detached()
	}
	all.growth = idRowBytes * rows
	return true
}

// rewrite writes the spans of the reply for an outcome of the group with these payloads.
func (o *Output) rewrite(ctx context.Context, outcome sequencer.Result, payloads [][]byte) error {
	all := o.reply.results
	all.outcome = outcome
	if err := all.evaluate(ctx, payloads); err != nil {
		return err
	}
	var out wire.Buffer
	if err := all.write(ctx, &out, o.buf.Bytes()); err != nil {
		return err
	}
	o.buf = out
	return nil
}

// evaluate computes all results for the outcome. It does not need payloads if RETURNING has only ids.
func (all *results) evaluate(ctx context.Context, payloads [][]byte) error {
	o := &all.outcome
	row, next := 0, EntryRow{id: o.First, term: o.Term, at: datum.Time(o.AppendedAt)}
	for _, r := range all.list {
		r.appended, r.rows, r.written = 0, r.rows[:0], 0 // reuse the slice, because the portal shares it
		for ; row < r.to; row++ {
			version := int64(0)
			if o.Versions != nil {
				version = o.Versions[row]
				if version == 0 { // the row was skipped
					continue
				}
			}
			entry := next
			next.id++
			if row < r.from {
				continue
			}
			r.appended++
			switch p := r.plan; {
			case p.OnlyIDs() != nil:
				r.rows = append(r.rows, entry.only(p.OnlyIDs(), version))
			case p.HasReturning():
				values, err := r.complete(ctx, payloads, row, entry, version)
				if err != nil {
					return err
				}
				r.rows = append(r.rows, values)
			}
		}
	}
	all.known = true
	return nil
}

// complete evaluates the rest of RETURNING for a row of the group. A nonzero version replaces the version stored in
// the row.
func (r *insertResult) complete(ctx context.Context, payloads [][]byte, index int, e EntryRow, version int64) ([]query.Value, error) {
	row, err := r.plan.RowOf(e, payloads[index])
	if err != nil {
		return nil, err
	}
	if column, ok := r.plan.Target().Schema.VersionIndex(); ok && version != 0 {
		row[reading.DataColumn+column] = Number(version)
	}
	var early []query.Value
	if r.early != nil {
		early = r.early[index-r.from]
	}
	return r.deferred(ctx, row, early)
}

// write copies the messages to the given buffer, and writes the spans anew on the way. Afterwards the spans' offsets
// refer to that buffer.
func (all *results) write(ctx context.Context, out *wire.Buffer, messages []byte) error {
	copied := 0
	for i := range all.spans {
		at := &all.spans[i]
		out.Raw(messages[copied:at.from])
		copied, at.from = at.to, out.Len()
		if err := at.write(ctx, out); err != nil {
			return err
		}
		at.to = out.Len()
	}
	out.Raw(messages[copied:])
	return nil
}

// write adds the next rows of the result, and the message that ends an Execute.
func (at span) write(ctx context.Context, out *wire.Buffer) error {
	r := at.result
	if !r.plan.HasReturning() {
		writeTag(out, CountedTag(InsertTag, r.appended))
		return nil
	}
	n := int64(0)
	for ; r.written < len(r.rows) && (at.most == 0 || n < at.most); n++ {
		if err := at.encoder.WriteRow(ctx, out, r.plan.Columns(), at.formats, r.rows[r.written]); err != nil {
			return err
		}
		r.written++
	}
	if at.most > 0 && n == at.most {
		out.Send(&pgproto3.PortalSuspended{})
	} else {
		writeTag(out, CountedTag(InsertTag, n))
	}
	return nil
}
