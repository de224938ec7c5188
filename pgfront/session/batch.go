package session

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// Batch is the state of the current Query message, or of the messages since the last Sync. A batch may span several
// transactions.
//
// A consumer often sends its results (INSERTs) and the ACK of its input in one batch, and gets only one error for the
// whole batch. From that error it must decide whether to repeat the INSERTs or only the ACK. The error's context
// (contextAppended) can tell it, but only if all rows of the batch are appended together. In any other batch an ACK
// is refused, because after a failure the client would skip or duplicate results.
type Batch struct {
	several  bool // the batch is a Query of several statements
	appends  int  // how many statements have appended, so far
	complete bool // a statement has appended, and no row was buffered or refused since
	acked    bool // an ACK has followed appended rows in the batch
	changed  bool // the batch has committed a draft
	ends     bool // a Sync has arrived directly behind the running Execute

	// explained means that the batch has run EXPLAIN ANALYZE INSERT. Programs measure several streams in one such
	// batch, so rows for another stream close the group instead of being refused.
	explained bool

	following []sql.Statement // the statements of the Query after the running one

	restart  *restartPoint // nil unless the running transaction of a Query may be repeated
	restarts int
}

// Continues reports whether another statement of the batch has arrived. The parameter rest is the input behind the
// current message.
func (b *Batch) Continues(rest []byte) bool {
	if b.following != nil { // the batch is a Query message
		return len(b.following) > 0
	}
	return len(rest) > 0 && strings.IndexByte("PBE", rest[0]) >= 0
}

// IsAtLastOfQuery reports whether the running statement is the last one of a Query message.
func (b *Batch) IsAtLastOfQuery() bool { return b.following != nil && len(b.following) == 0 }

// isAtLast reports whether the running statement is known to be the last.
func (b *Batch) isAtLast() bool { return b.ends || b.IsAtLastOfQuery() }

// noteAppend records that a statement has appended all rows buffered so far.
func (b *Batch) noteAppend() { b.appends, b.complete = b.appends+1, true }

// NoteExplained notes that the running statement is EXPLAIN ANALYZE INSERT.
func (b *Batch) NoteExplained() { b.explained = true }

// NoteSync records, before an Execute, whether a Sync has arrived directly after it.
func (b *Batch) NoteSync(follows bool) { b.ends = follows }

// Enter notes that statement i of a Query is about to run.
func (b *Batch) Enter(query []sql.Statement, i int) {
	b.several, b.following = len(query) > 1, query[i+1:]
}

// Several reports whether the batch is a Query of several statements.
func (b *Batch) Several() bool { return b.several }

// Following returns the statements of a Query after the running one.
func (b *Batch) Following() []sql.Statement { return b.following }

// AdmitToBatch returns an error if a statement is not allowed at this point of the batch: see Batch.
func (s Driver) AdmitToBatch(stmt sql.Statement) error {
	b, refused := &s.batch, false
	switch stmt := stmt.(type) {
	case *sql.AckConsumer, *sql.Receipts:
		if !sql.Acknowledges(stmt) {
			return nil
		}
		// Receipts may come from a RECEIVE that ran in another session.
		_, pooled := stmt.(*sql.Receipts)
		if (pooled || s.claims.consumes) && s.out.box.Failed() { // see pipeline.go
			return errAckBehind
		}
		appends := b.appends
		if !s.tx.group.Empty() {
			appends++
		}
		b.acked, refused = appends > 0, appends > 1
	case *sql.Insert:
		refused = b.acked
	case *sql.Copy:
		refused = b.acked && stmt.From
	}
	if !refused {
		return nil
	}
	b.complete = false
	return errSeveralAppends
}

var errSeveralAppends = pgerror.Newf(pgerrcode.FeatureNotSupported,
	"a batch with ACK CONSUMER cannot append more than once").
	WithDetail("After a failure, the client could not tell which rows are in the stream.").
	WithHint("Send all INSERTs directly before one ACK, or wait for the answer before you send the next rows.")

// errAckBehind refuses an ACK that the client sent before it could know of an earlier error. The failed statement may
// be the INSERT that stored the result of the acknowledged entries.
var errAckBehind = pgerror.Newf(pgerrcode.SerializationFailure, "an earlier statement of this pipeline has failed").
	WithHint("Nothing was acknowledged. Read all answers, handle the earlier error, then send this batch again.")
