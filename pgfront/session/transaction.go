package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Transaction is the work that a session has begun and not yet ended. A session always has a transaction. Without
// BEGIN, the transaction lasts up to a Sync, or to the end of a simple Query.
//
// What it appends is its group, and what it changes in the catalog is its draft. Both are kept here until the end.
// For example, after BEGIN, CREATE TABLE t and an INSERT into an existing table, the draft has t and the group has the
// row. No other session sees either of them. COMMIT publishes both, and ROLLBACK only has to forget them.
//
// PostgreSQL writes rows at once, and hides them until the commit. A log cannot do that: an appended entry has its id and is
// final, and readers would have to wait behind an undecided one. So the transaction buffers its work, which limits
// its size, and its statements have to look at that buffer in order to see their own rows and tables.
type Transaction struct {
	block       bool      // the transaction began with BEGIN
	failed      bool      // the transaction accepts only a statement that ends it, or ROLLBACK TO
	deferred    bool      // SET CONSTRAINTS has deferred the check for duplicates in a shared stream until COMMIT
	began       time.Time // when the first statement began: the value of now()
	statementAt time.Time
	// statementTime is the same moment as statementAt, but measured by the clock that dates entries. The field began
	// uses that clock too. TRIM … BEFORE now() must not depend on a local clock that is wrong.
	statementTime time.Time
	group         Group
	reads         reading.Transaction
	savepoints    []savepoint
	channels      []channelChange
	draft         *draft // nil until the transaction changes a table or rights
	// The existing streams that the transaction has read, and may therefore be copying: see checkLoss.
	read     map[replication.StreamID]bool
	rowTypes []replication.StreamID // see ConfirmRowTypes
	latest   sql.Statement          // the statement that was last parsed, bound or run

	rowsKept  memory.Charge // the memory of group
	rowsLoan  *memory.Loan  // nil until borrowForRows needs it
	notesKept memory.Charge // the memory of savepoints, channels and keysCounted
	// keysCounted has the memory of the groups' keyedRows: see indexKeys.
	keysCounted map[replication.StreamID]int64
}

// Block reports whether the transaction began with BEGIN.
func (t *Transaction) Block() bool { return t.block }

// Failed reports whether the block has failed, so that it accepts only a statement that ends it, or ROLLBACK TO.
func (t *Transaction) Failed() bool { return t.failed }

// StatementAt returns when the running statement began.
func (t *Transaction) StatementAt() time.Time { return t.statementAt }

// StatementTime is StatementAt by the clock that dates entries.
func (t *Transaction) StatementTime() time.Time { return t.statementTime }

// Latest returns the statement that was last parsed, bound or run.
func (t *Transaction) Latest() sql.Statement { return t.latest }

// Group returns the rows for an existing stream. Use GroupOf if the stream may be a new table.
func (t *Transaction) Group() *Group { return &t.group }

// Reads returns what the transaction has pinned.
func (t *Transaction) Reads() *reading.Transaction { return &t.reads }

// HasDraft reports whether the transaction may have changed a table or rights.
func (t *Transaction) HasDraft() bool { return t.draft != nil }

// Depth returns the number of savepoints.
func (t *Transaction) Depth() int { return len(t.savepoints) }

// AddRow adds a row to a group, if there is memory for it.
func (s *Session) AddRow(g *Group, payload []byte) error {
	var err error
	if d := s.tx.draft; d != nil && IsNew(g.desc()) {
		err = d.tables.count(s.account, payload)
	} else {
		err = s.countRow(g, payload)
	}
	if err != nil {
		return explainKept(err)
	}
	if g == &s.tx.group {
		s.batch.complete = false
		if err := s.tx.draft.checkNulls(g, payload); err != nil {
			return err
		}
	}
	return g.add(payload)
}

// countRow returns an error if g may not keep another row. g is the transaction's group, or a spare one (see OpenSpare).
// The rows of a block stay in memory for as long as the client likes, so the heap must have room for them.
func (s *Session) countRow(g *Group, payload []byte) error {
	const blockStep, borrowStep, quotaStep = 32 << 10, 64 << 10, 1 << 20
	before := int64(g.bytes + RowOverhead*g.Len())
	if own := &s.tx.group; g != own {
		before += int64(own.bytes + RowOverhead*own.Len())
	}
	size := before + int64(len(payload)+RowOverhead)
	crosses := func(step int64) bool { return before/step != size/step }
	if !crosses(blockStep) {
		return nil
	}
	if s.tx.block {
		return s.tx.rowsKept.Keep(s.account, size)
	}
	if crosses(quotaStep) {
		if err := s.tx.rowsKept.Count(s.account, size); err != nil {
			return err
		}
	}
	if crosses(borrowStep) {
		return s.borrowForRows(size)
	}
	return nil
}

// borrowForRows borrows memory for size bytes of rows in an implicit transaction. Such rows are usually appended at
// once, and must not fail just because queries have filled the heap. But a client can also keep them in memory, by
// delaying its Sync or the end of its COPY. So rows that wait for more input ask for a loan. They are refused only if
// the loan is not granted, and the node is also well over its limit.
func (s *Session) borrowForRows(size int64) error {
	a := s.account
	awaitsInput := !s.batch.isAtLast() || a.Borrowed(memory.Input) > 0 // a COPY has such a loan
	if !awaitsInput || size <= a.Borrowed(memory.Message)+a.Borrowed(memory.Copy) {
		return nil
	}
	if s.tx.rowsLoan == nil {
		s.tx.rowsLoan = &memory.Loan{Account: a, Purpose: memory.Input}
	}
	return s.tx.rowsLoan.Demand(size)
}

// noteBytes is about the size of a savepoint or a channelChange.
const noteBytes = 512

// note charges the transaction for additional bytes.
func (t *Transaction) note(a *memory.Account, bytes int64) error {
	return explainKept(t.notesKept.Keep(a, t.notesKept.Bytes()+bytes))
}

// explainKept replaces the hint of an out-of-memory error, which is written for queries, with one for transactions.
func explainKept(err error) error {
	told, ok := errors.AsType[*pgerror.Error](err)
	if !ok {
		return err
	}
	return new(*told).WithHint("A transaction keeps its rows, keys and changes in memory until it ends. Split it into smaller ones, " +
		"or try again when other statements and cursors have ended.")
}

// release returns all of the transaction's memory to the account.
func (t *Transaction) release() {
	t.rowsKept.Release()
	if t.rowsLoan != nil {
		t.rowsLoan.Repay()
	}
	t.notesKept.Release()
	t.reads.Unpin()
	t.dropDraft()
}

func (t *Transaction) dropDraft() {
	if t.draft != nil {
		t.draft.release()
		t.draft = nil
	}
}

// HasWork reports whether a commit has anything to append or to change.
func (t *Transaction) HasWork() bool { return t.draft != nil || !t.group.Empty() }

func (t *Transaction) status() byte {
	switch {
	case t.block && t.failed:
		return 'E'
	case t.block:
		return 'T'
	}
	return 'I'
}

// isOpen reports whether the transaction has, or may have, something to commit.
func (t *Transaction) isOpen() bool { return !t.failed && (t.block || !t.began.IsZero()) }

// state returns the transaction's status as walle.sessions shows it.
func (t *Transaction) state() string {
	switch {
	case t.block && t.failed:
		return "idle in transaction (aborted)"
	case t.block:
		return "idle in transaction"
	}
	return "idle"
}

// fail marks the transaction as failed, so that it can only be rolled back. For an implicit transaction, fail only has
// to drop the group and the draft.
func (t *Transaction) fail() {
	if !t.block {
		t.group = Group{}
		t.dropDraft()
		return
	}
	t.failed = true
}

// finish ends the transaction, with its settings, channels and portals.
func (s *Session) finish(rollback bool) {
	s.settings.EndTransaction(rollback)
	s.channels.settle(rollback)
	s.shared.marks.end()
	s.tx.release()
	if s.tx.block {
		s.out.box.HoldLatest(false)
	}
	s.tx = Transaction{}
	s.portals.EndTransaction()
}

func Begin(_ context.Context, s *Session, stmt *sql.Begin) error {
	if s.tx.block {
		s.out.Notice("WARNING", &pgerror.Error{Code: pgerrcode.ActiveSQLTransaction, Message: "there is already a transaction in progress"})
		return s.settings.SetModes(stmt.Modes) // a driver may have sent the first BEGIN
	}
	if err := s.out.MustHaveNoGaps(); err != nil {
		return err
	}
	if err := s.settings.SetModes(stmt.Modes); err != nil {
		return err
	}
	s.out.release() // earlier appends of the same Query belong to the block, and COMMIT answers for them
	s.tx.block = true
	s.out.box.HoldLatest(true) // PostgreSQL delivers notifications between transactions
	return nil
}

// Commit ends a transaction block. Its command tag is ROLLBACK if the transaction had failed.
func Commit(ctx context.Context, s *Session, stmt *sql.Commit) (*Result, error) {
	if !s.tx.block {
		return &Result{Tag: stmt.Tag()}, commitUnbegun(ctx, s, stmt.Chain)
	}
	if s.tx.failed {
		s.endBlock(true, stmt.Chain)
		return &Result{Tag: "ROLLBACK"}, nil
	}
	var appended engine.AppendResult
	shared, err := s.tx.group.shared != nil, s.portals.ReadHeld(ctx)
	if err == nil {
		err = s.channels.applyBlock(ctx)
	}
	if err == nil && s.tx.HasWork() {
		appended, err = s.commitWork(ctx)
	}
	if err != nil {
		s.endBlock(true, false)
		return nil, err
	}
	if shared {
		reportLastEntry(s, appended.Last)
	}
	s.portals.KeepHeld()
	s.endBlock(false, stmt.Chain)
	return &Result{Tag: stmt.Tag()}, nil
}

func Rollback(_ context.Context, s *Session, stmt *sql.Rollback) error {
	if !s.tx.block {
		if err := cmp.Or(s.out.MustHaveNoGaps(), s.noTransaction("ROLLBACK", stmt.Chain)); err != nil {
			return err
		}
		if r := s.out.reply; r != nil {
			r.results = nil // the results' rows are dropped, so no later append may rewrite the results
		}
	}
	s.endBlock(true, stmt.Chain)
	return nil
}

// commitUnbegun runs COMMIT without a BEGIN. The preceding statements of the Query or pipeline form an implicit
// transaction, which it commits.
func commitUnbegun(ctx context.Context, s *Session, chain bool) error {
	if err := s.noTransaction("COMMIT", chain); err != nil {
		return err
	}
	if err := s.CloseGroup(ctx, nil); err != nil {
		return err
	}
	s.endBlock(false, false)
	return nil
}

func (s *Session) endBlock(rollback, chain bool) {
	if !chain {
		s.finish(rollback)
		return
	}
	s.settings.Chain(rollback)
	s.channels.settle(rollback)
	s.shared.marks.end()
	s.tx.release()
	s.tx = Transaction{block: true}
	s.portals.EndTransaction()
}

// noTransaction warns of a COMMIT or ROLLBACK outside a transaction block. With AND CHAIN it returns an error
// instead.
func (s *Session) noTransaction(what string, chain bool) error {
	if chain {
		return &pgerror.Error{Code: pgerrcode.NoActiveSQLTransaction, Message: what + " AND CHAIN can only be used in transaction blocks"}
	}
	s.out.Notice("WARNING", &pgerror.Error{Code: pgerrcode.NoActiveSQLTransaction, Message: "there is no transaction in progress"})
	return nil
}

func (t *Transaction) MustBeBlock(what string) error {
	if !t.block {
		return ErrNoBlock(what)
	}
	return nil
}

func ErrNoBlock(what string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

// SetConstraints runs SET CONSTRAINTS, which chooses when the keys and versions of a shared stream are checked. No
// other constraint can be deferred.
func SetConstraints(ctx context.Context, s *Session, stmt *sql.SetConstraints) error {
	s.WarnOutsideBlock("SET CONSTRAINTS")
	if stmt.First != "" {
		return &pgerror.Error{Code: pgerrcode.UndefinedObject, Message: fmt.Sprintf("constraint \"%s\" does not exist", stmt.First)}
	}
	unchecked := s.tx.deferred
	s.tx.deferred = stmt.Deferred && s.tx.block
	if g := &s.tx.group; unchecked && !stmt.Deferred && g.shared != nil {
		return s.shared.try(ctx, g.trialUpTo(len(g.payloads))).checkDuplicates(ctx)
	}
	return nil
}

// InAnyBlock reports whether the session is in a transaction block, or in what PostgreSQL calls an implicit one.
func (s *Session) InAnyBlock() bool { return s.tx.block || s.batch.several }

// WarnOutsideBlock warns if a statement whose effect ends with its transaction runs outside a block, where the effect
// may end at once.
func (s *Session) WarnOutsideBlock(what string) {
	if !s.InAnyBlock() {
		s.out.Notice("WARNING", ErrNoBlock(what))
	}
}
