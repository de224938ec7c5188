package parallel

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/relation"
)

const (
	// partBytes is about the most memory that a part holds: its entries, and partValues values.
	partBytes = 2 << 20
	// partsPerReader is the number of parts for each reading goroutine. With several, a worker can continue before the
	// session has consumed its previous parts.
	partsPerReader = 3
	// partsPerTurn is how many parts a worker reads before it gives up its processor. Other scans then get workers
	// too, and network traffic is not delayed.
	partsPerTurn = 16
)

// crew is a set of workers that read ahead of a source, one part at a time. All methods except work run on the
// session's goroutine.
type crew struct {
	*Config
	source relation.Divisible
	loan   *memory.Loan // for parts
	parts  []*part      // a ring; part number n is at n % len(parts)
	todo   chan *part   // the scheduled parts that no goroutine has taken yet; it has room for all parts

	scheduled, returned int   // counts of parts
	next, left          int64 // the first entry that is not scheduled yet, and how many entries remain
	length              int64 // the number of entries in a part

	ctx     context.Context // the workers' context, since they keep running between the session's calls
	cancel  context.CancelFunc
	workers atomic.Int64
	running sync.WaitGroup
}

// startCrew returns nil if parts are not worth it, or the node has no processors or memory for them now.
func startCrew(ctx context.Context, c *Config, source relation.Divisible) *crew {
	d, ok := source.Division()
	workers := min(c.Workers, turn.Of(ctx).MostSpares())
	if !ok || workers < 1 {
		return nil
	}
	columns := c.usedColumns()
	length := min(d.Length, int64(partValues/max(len(columns), 1)))
	count := min(partsPerReader*(workers+1), int(source.Unread()/length/2))
	loan := &memory.Loan{Account: c.Account, Purpose: memory.Ahead}
	if count < 2 || !loan.Try(int64(count)*partBytes) {
		return nil
	}
	w := &crew{Config: c, source: source, loan: loan, todo: make(chan *part, count),
		next: d.Next, left: source.Unread(), length: length}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	for range count {
		p := &part{reader: source.NewPart(), columns: columns, done: make(chan bool, 1)}
		if c.NewFilter != nil {
			p.filter = c.NewFilter()
		}
		w.parts = append(w.parts, p)
	}
	return w
}

// advance returns the next part, and recycles the previous one. It returns nil if the source has to continue without
// workers.
func (w *crew) advance(ctx context.Context) *part {
	turn.Step(ctx)
	turns := turn.Of(ctx)
	if _, ok := w.source.Division(); !ok || turns.MostSpares() < 1 {
		return nil
	}
	w.schedule()
	if w.returned == w.scheduled {
		return nil
	}
	w.hire(turns)
	p := w.parts[w.returned%len(w.parts)]
	if !w.await(ctx, p) {
		return nil
	}
	w.source.Pass(p.reader)
	w.returned++
	return p
}

// schedule assigns the next ranges of entries to the parts that are free.
func (w *crew) schedule() {
	for ; w.left > 0 && w.scheduled < w.returned+len(w.parts); w.scheduled++ {
		p, n := w.parts[w.scheduled%len(w.parts)], min(w.length, w.left)
		if w.Descending {
			p.entries, w.next = relation.Span{From: w.next - n + 1, To: w.next}, w.next-n
		} else {
			p.entries, w.next = relation.Span{From: w.next, To: w.next + n - 1}, w.next+n
		}
		w.left -= n
		w.todo <- p
	}
}

// hire starts workers for the waiting parts, as long as the node has idle processors (spare turns, see package turn).
func (w *crew) hire(turns *turn.Taker) {
	for range min(len(w.todo), w.Workers-int(w.workers.Load())) {
		spare, ok := turns.MaybeSpare()
		if !ok {
			return
		}
		w.workers.Add(1)
		w.running.Go(func() { w.work(spare) })
	}
}

// work is the goroutine of a worker. It never waits for the session, so an idle cursor has no workers.
func (w *crew) work(spare turn.Spare) {
	defer w.workers.Add(-1)
	defer spare.End()
	for range partsPerTurn {
		select {
		case p := <-w.todo:
			p.read(w.ctx)
		default:
			return
		}
		if spare.Wanted() {
			return
		}
	}
}

// await waits until p is done, and reports whether it was read successfully. Meanwhile, the session itself reads parts
// that no worker has taken.
func (w *crew) await(ctx context.Context, p *part) bool {
	for len(p.done) == 0 {
		select {
		case ok := <-p.done:
			return ok
		case waiting := <-w.todo:
			waiting.read(ctx)
		case <-ctx.Done():
			return false
		}
	}
	return <-p.done && ctx.Err() == nil
}

// stop waits for the workers, which end within a few rows or one read of the disk.
func (w *crew) stop() {
	w.cancel()
	w.running.Wait()
	for _, p := range w.parts {
		if p.filter != nil {
			p.filter.Close()
		}
	}
	w.loan.Repay()
}
