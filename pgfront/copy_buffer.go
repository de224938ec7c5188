package pgfront

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/query/memory"
)

const (
	// copyAtomicFor is how long a COPY into a table keeps its rows back. A program may feed one COPY for hours, and its
	// readers must see the rows meanwhile.
	copyAtomicFor = 10 * time.Second
	// copyBufferBytes has room for the largest group, with the list of its rows.
	copyBufferBytes = maxGroupBytes + 32*maxGroupRows
)

// copyBuffer says whether a COPY outside of a transaction block keeps its rows back, to append them atomically, and has
// the memory for them. The zero value keeps nothing back.
//
// All of the memory is borrowed at once, because half-filled buffers would wait for each other. That happens when the rows
// outgrow an ordinary group, so small statements never wait. It also happens before any loan for a long message: a COPY that
// waited with such a loan would hold up the ones whose buffers it is waiting for.
type copyBuffer struct {
	atomic bool      // rows are kept back
	strict bool      // and the COPY fails if they do not fit
	until  time.Time // otherwise it stops being atomic then, or when they do not fit
	loan   memory.Loan
}

// open decides for a COPY outside of a transaction block. The caller must close the buffer.
func (b *copyBuffer) open(p *copyPlan) {
	b.strict = p.session.hazards.Strict() && !p.identifiesRows()
	b.atomic, b.until = b.strict || p.desc.Schema.IsTable(), time.Now().Add(copyAtomicFor)
	b.loan.Account, b.loan.Purpose = p.session.account, memory.Copy
}

// reserve waits for the memory, unless the buffer has it or needs none. The wait does not count towards copyAtomicFor.
func (b *copyBuffer) reserve(ctx context.Context) error {
	if !b.atomic || b.loan.Try(copyBufferBytes) {
		return nil
	}
	left := time.Until(b.until)
	err := b.loan.Await(ctx, copyBufferBytes)
	b.until = time.Now().Add(left)
	return err
}

// mayEnd reports whether the COPY is atomic, but need not stay so.
func (b *copyBuffer) mayEnd() bool { return b.atomic && !b.strict }

func (b *copyBuffer) expired() bool { return b.mayEnd() && !time.Now().Before(b.until) }

func (b *copyBuffer) close() { b.loan.Repay() }
