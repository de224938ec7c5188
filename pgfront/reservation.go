package pgfront

import (
	"context"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/memory"
	"github.com/walle-log/walle/pgfront/wire"
)

// reservation is the part of the server's messageBudget that a session has for a large message or row.
type reservation struct {
	budget  *messageBudget
	account *memory.Account
	charge  memory.Charge // of size
	life    *lifecycle    // shows that the session waits
	size    int64         // what the session may use
	taken   int64         // what it has to give back: less than size if the heap had room
}

// waitsForMemory is the state of a session that waits for room.
const waitsForMemory = "waiting for memory"

// hold makes the reservation at least size. It may have to wait, until ctx ends.
func (r *reservation) hold(ctx context.Context, size int64) error {
	size = min(size, r.budget.limit)
	more := size - r.size
	if more <= 0 {
		return nil
	}
	if err := r.charge.Count(r.account, size); err != nil {
		return err
	}
	taken := r.budget.tryAcquire(more)
	if !taken {
		r.life.turns.Pause()
		defer r.life.setState(r.life.setState(waitsForMemory))
		var err error
		if taken, err = r.budget.await(ctx, more); err != nil {
			_ = r.charge.Count(r.account, r.size) // a smaller size is never refused
			return ended(ctx, err)
		}
	}
	r.size = size
	r.account.Admitted.Store(size)
	if taken {
		r.taken += more
	}
	return nil
}

// confirm is called before more bytes of a large message are read. If the session was let in only because the heap had
// room, and that is gone, it waits for its turn again.
func (r *reservation) confirm(ctx context.Context, bytes int64) error {
	if r.taken == r.size || r.budget.memory.Fits(bytes) {
		return nil
	}
	size := r.size
	r.release()
	return r.hold(ctx, size)
}

// release gives all of the reservation back.
func (r *reservation) release() {
	if r.taken > 0 {
		r.budget.give(r.taken)
	}
	if r.size > 0 {
		r.account.Admitted.Store(0)
	}
	r.charge.Release()
	r.size, r.taken = 0, 0
}

// keep is called when the content of a large message will stay in memory, or be in use for as long as
// the client likes. It fails if there is too much on the heap. The session has no reservation afterwards.
func (r *reservation) keep() error {
	if r.size == 0 {
		return nil
	}
	r.release()
	return r.budget.memory.Check()
}

// holdInput makes room for a row of COPY of which size bytes have arrived.
func (r *reservation) holdInput(ctx context.Context, size int) error {
	need := copyCost * int64(size)
	if size <= wire.ShortMax || need <= r.size {
		return nil
	}
	return r.hold(ctx, max(need, 2*r.size))
}

// holdRow makes room for a row that is sent, if it is large.
func (r *reservation) holdRow(ctx context.Context, row []query.Value) error {
	size := int64(0)
	for _, v := range row {
		size += int64(len(v.Str()))
	}
	if size <= wire.ShortMax {
		return nil
	}
	return r.hold(ctx, rowCost*size)
}
