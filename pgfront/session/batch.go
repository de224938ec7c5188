package session

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// Batch is what a session knows of the current Query, or of the messages since the last Sync. It may span transactions.
//
// A client often gets only one error for a batch, and has to decide from that whether to repeat the results of its
// input, or only their ACK. contextAppended tells it, if all rows of the batch are appended at one point. So an ACK is
// refused in other batches: after a failure, their client would skip or duplicate results.
type Batch struct {
	several  bool // it is a Query of several statements
	appends  int  // how many statements have appended, so far
	complete bool // one has, and no row has been buffered or refused since
	acked    bool // an ACK has followed rows
	changed  bool // it has committed a draft
	ends     bool // a Sync has arrived directly behind the running Execute

	// explained says that it has run EXPLAIN ANALYZE INSERT. Programs measure several streams in one such batch, so rows
	// for another stream close the group instead of being refused.
	explained bool

	following []sql.Statement // the statements of the Query after the running one

	restart  *restartPoint // nil unless the running transaction of a Query may be repeated
	restarts int
}

// Continues reports whether another statement of the batch has arrived. rest is the input behind the current message.
func (b *Batch) Continues(rest []byte) bool {
	if b.following != nil { // it is a Query
		return len(b.following) > 0
	}
	return len(rest) > 0 && strings.IndexByte("PBE", rest[0]) >= 0
}

// IsAtLastOfQuery reports whether the batch is a Query, and has no statement after the running one.
func (b *Batch) IsAtLastOfQuery() bool { return b.following != nil && len(b.following) == 0 }

// isAtLast reports whether the running statement is known to be the last.
func (b *Batch) isAtLast() bool { return b.ends || b.IsAtLastOfQuery() }

// noteAppend notes that a statement has appended all rows so far.
func (b *Batch) noteAppend() { b.appends, b.complete = b.appends+1, true }

// NoteExplained notes that the running statement is EXPLAIN ANALYZE INSERT.
func (b *Batch) NoteExplained() { b.explained = true }

// NoteSync says before an Execute whether a Sync has arrived directly behind it.
func (b *Batch) NoteSync(follows bool) { b.ends = follows }

// Enter notes that statement i of a Query is about to run.
func (b *Batch) Enter(query []sql.Statement, i int) {
	b.several, b.following = len(query) > 1, query[i+1:]
}

// Several reports whether the batch is a Query of several statements.
func (b *Batch) Several() bool { return b.several }

// Following returns the statements of a Query after the running one.
func (b *Batch) Following() []sql.Statement { return b.following }

// AdmitToBatch returns an error if a statement must not come next.
func (s Driver) AdmitToBatch(stmt sql.Statement) error {
	b, refused := &s.batch, false
	switch stmt := stmt.(type) {
	case *sql.AckConsumer, *sql.Receipts:
		if !sql.Acknowledges(stmt) {
			return nil
		}
		// The RECEIVE of receipts may have been in another session.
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

// errAckBehind is for an ACK that was sent without knowing of an earlier error, which may be that of its result.
var errAckBehind = pgerror.Newf(pgerrcode.SerializationFailure, "an earlier statement of this pipeline has failed").
	WithHint("Nothing was acknowledged. Read all answers, handle the earlier error, then send this batch again.")
