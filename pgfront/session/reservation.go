package session

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
)

// Reservation is the memory that a session has borrowed for its current large message or row.
type Reservation struct {
	account      *memory.Account
	most         int64         // the most bytes that one message or row is charged for
	charge       memory.Charge // counts the memory toward the role's quota
	message, row memory.Loan
}

func newReservation(a *memory.Account, most int64) Reservation {
	return Reservation{account: a, most: most,
		message: memory.Loan{Account: a, Purpose: memory.Message}, row: memory.Loan{Account: a, Purpose: memory.Read, Cost: engine.EntryCost}}
}

func (r *Reservation) Held() bool { return r.charge.Bytes() > 0 }

// hold grows a loan until the session has borrowed enough memory for size bytes. Other loans with the same purpose
// count too: a scan has usually borrowed for the page that contains the row. hold may wait for memory until ctx ends.
func (r *Reservation) hold(ctx context.Context, loan *memory.Loan, size int64) error {
	before := r.charge.Bytes()
	charged := max(min(size, r.most), before)
	if err := r.charge.Count(r.account, charged); err != nil {
		return err
	}
	others := r.account.Borrowed(loan.Purpose) - loan.Bytes()
	lacking := min(size*max(1, loan.Cost), r.most) - others
	if loan.Try(lacking) {
		return nil
	}
	_ = r.charge.Count(r.account, max(1, before)) // no new charge during the wait; a smaller size is never refused
	err := loan.Await(ctx, lacking)
	if err == nil {
		err = r.charge.Count(r.account, charged)
	}
	return r.releaseAfter(ctx, err)
}

// Borrow is like the method hold, but for short-lived work on a message. The memory does not count toward the role's
// quota.
func (r *Reservation) Borrow(ctx context.Context, size int64) error {
	// Charge at least 1 byte, so that the reservation counts as held.
	if err := r.charge.Count(r.account, max(1, r.charge.Bytes())); err != nil {
		return err
	}
	return r.releaseAfter(ctx, r.message.Await(ctx, min(size, r.most)))
}

// confirm is called before more bytes of a large message are read.
func (r *Reservation) confirm(ctx context.Context, bytes int64) error {
	return r.releaseAfter(ctx, r.message.Confirm(ctx, bytes))
}

// releaseAfter releases the reservation if the wait for memory has failed with err.
func (r *Reservation) releaseAfter(ctx context.Context, err error) error {
	if err != nil {
		r.Release()
	}
	return failure.Ended(ctx, err)
}

// Release gives all of the reservation back.
func (r *Reservation) Release() {
	if r.Held() {
		r.message.Repay()
		r.row.Repay()
		r.charge.Release()
	}
}

// Keep ends the reservation of a large message whose content will stay in memory for as long as the client likes. It
// fails if the role or the node is short of memory.
func (r *Reservation) Keep() error {
	if !r.Held() {
		return nil
	}
	r.Release()
	return r.account.Role().Check()
}

// HoldInput reserves memory for a row of COPY. The parameter size is how many bytes of the row have arrived.
func (r *Reservation) HoldInput(ctx context.Context, size int) error {
	need := copyCost * int64(size)
	if size <= wire.ShortMax || need <= r.message.Bytes() {
		return nil
	}
	return r.hold(ctx, &r.message, max(need, 2*r.message.Bytes()))
}

// HoldRow reserves memory for a row that is about to be sent, if the row is large.
func (r *Reservation) HoldRow(ctx context.Context, row []query.Value) error {
	size := 0
	for _, v := range row {
		size += len(v.Str())
	}
	return r.holdOutput(ctx, size)
}

func (r *Reservation) holdOutput(ctx context.Context, size int) error {
	if size <= wire.ShortMax {
		return nil
	}
	return r.hold(ctx, &r.row, int64(size))
}

// pageLender lends an account's memory to the scans of package engine.
type pageLender struct {
	account *memory.Account
	purpose memory.Purpose // the purpose to which large entries are charged
}

func (l *pageLender) NewLoans() (large, ahead engine.Loan) {
	return &memory.Loan{Account: l.account, Purpose: l.purpose, Cost: engine.EntryCost},
		&memory.Loan{Account: l.account, Purpose: memory.Ahead}
}
