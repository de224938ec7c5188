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
	copyBufferBytes = maxGroupBytes + copyRowBytes*maxGroupRows
	copyRowBytes    = 32
	// copyAppendCost adds room for the copies that the sequencer, the journal and the links make of a group.
	copyAppendCost = 3
)

// copyBuffer says whether a COPY outside of a transaction block keeps its rows back, to append them atomically, and has
// the memory for them. The zero value keeps nothing back.
//
// An ordinary group needs no loan. Beyond that the buffer borrows what it fills, as long as the node has room. Half-filled
// buffers must not wait for each other, so one that finds no room waits once, for all that it can ever need.
type copyBuffer struct {
	atomic bool      // rows are kept back
	strict bool      // and the COPY fails if they do not fit
	until  time.Time // otherwise it stops being atomic then, or when they do not fit

	filled, whole memory.Loan
}

// open decides for a COPY outside of a transaction block. The caller must close the buffer.
func (b *copyBuffer) open(p *copyPlan) {
	b.strict = p.session.hazards.Strict() && !p.identifiesRows()
	b.atomic, b.until = b.strict || p.desc.Schema.IsTable(), time.Now().Add(copyAtomicFor)
	b.filled.Account, b.filled.Purpose = p.session.account, memory.Rows
	b.whole.Account, b.whole.Purpose, b.whole.Cost = p.session.account, memory.Copy, copyAppendCost
}

// reserve makes room for the rows of g, and for so many bytes of input. A wait does not count towards copyAtomicFor.
func (b *copyBuffer) reserve(ctx context.Context, s *session, g *group, input int) error {
	if !b.atomic || b.whole.Bytes() > 0 {
		return nil
	}
	groups := min(g.bytes+copyRowBytes*len(g.payloads)+input, copyBufferBytes) / copyGroupBytes
	if b.filled.Try(int64(groups * copyGroupBytes)) {
		return nil
	}
	defer b.filled.Repay()
	if b.whole.Try(copyAppendCost * copyBufferBytes) {
		return nil
	}
	s.reserved.release() // the statements that have the buffers may need this loan for their own long messages
	left := time.Until(b.until)
	err := b.whole.Await(ctx, copyAppendCost*copyBufferBytes)
	b.until = time.Now().Add(left)
	return err
}

// mayEnd reports whether the COPY is atomic, but need not stay so.
func (b *copyBuffer) mayEnd() bool { return b.atomic && !b.strict }

func (b *copyBuffer) expired() bool { return b.mayEnd() && !time.Now().Before(b.until) }

func (b *copyBuffer) close() {
	b.filled.Repay()
	b.whole.Repay()
}
