package dispatch

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Census counts the entries of a consumer with workers that are not done.
type Census struct {
	state.Backlog
	Unfinished int
	Waiting    int   // for nothing but workers, perhaps behind others of their keys
	Since      int64 // when the oldest entry became due that no parked one holds up, in µs since 1970; 0 if there is none
}

const (
	// A census reads so many bytes of entries at most, and for so long. It counts those that it has not read as waiting.
	censusBytes   = 8 << 20
	censusTimeout = 2 * time.Second
)

// Count takes the census of a consumer. It needs no dispatcher, so it also sees entries fall due while no worker runs.
// After an error, Waiting and Unfinished are upper bounds.
func (s *Service) Count(ctx context.Context, p state.Progress) (Census, error) {
	ctx, cancel := context.WithTimeout(ctx, censusTimeout)
	defer cancel()
	c := counter{reader: entryReader{s.Engine, p.Stream, p.Log.Consumer.Workers},
		now: s.Engine.TimeOfDay(time.Now()).UnixMicro(), budget: censusBytes}
	c.bounds, _ = s.Engine.Known(p.Stream.ID)
	p.Oldest, p.Finished = max(p.Oldest, p.Entry+1), max(p.Finished, int(p.Entry))
	c.begin(p.Backlog)
	overdue := c.Scheduled > 0 && c.NextDue <= c.now
	unsorted := c.reader.options.IsSelective() && (c.Waiting > 0 || overdue)
	uncounted := p.Rewound || !p.Extended && !p.AckedAt.IsZero()
	if !unsorted && !uncounted {
		err := c.dateOldest(ctx)
		return c.Census, err
	}
	q, err := s.Inspect(ctx, p.Log)
	if err == nil {
		q.Extended = true
		c.begin(q.Backlog())
		err = errors.Join(c.dateOldest(ctx), c.countOverdue(ctx, q), c.sortUnread(ctx, q))
	}
	return c.Census, err
}

// counter takes one Census.
type counter struct {
	Census
	reader entryReader
	bounds engine.Bounds
	now    int64
	budget int // bytes
}

// begin counts all entries that the cursor has not passed as waiting.
func (c *counter) begin(b state.Backlog) {
	others := b.InFlight + b.Delayed + b.Parked + b.Blocked + b.Scheduled
	c.Backlog, c.Waiting = b, max(0, int(c.bounds.Commit)-b.Finished-others)
	c.Unfinished = c.Waiting + others
}

func (c *counter) dateOldest(ctx context.Context) error {
	id := max(c.Oldest, c.bounds.First)
	if c.Waiting+c.InFlight+c.Delayed == 0 {
		return nil
	}
	return c.reader.read(ctx, id, min(id, c.bounds.Commit), func(e queue.Entry, stored *replication.Entry) bool {
		if !e.Excluded && e.Due <= c.now {
			c.waitsSince(max(e.Due, stored.AppendedAt))
		}
		return false
	})
}

func (c *counter) waitsSince(t int64) { c.Since = min(cmp.Or(c.Since, t), t) }
func (c *counter) dueAt(t int64)      { c.NextDue = min(cmp.Or(c.NextDue, t), t) }

// countOverdue finds the scheduled entries that are due, but have not been released.
func (c *counter) countOverdue(ctx context.Context, q *queue.Queue) (err error) {
	c.NextDue = 0
	for _, span := range q.Spans() {
		if span.Due > c.now {
			c.dueAt(span.Due)
			break
		}
		c.Waiting, c.Scheduled = c.Waiting+span.Scheduled, c.Scheduled-span.Scheduled
		if err == nil {
			err = c.sort(ctx, q, span.From, span.To)
		}
	}
	return err
}

func (c *counter) sortUnread(ctx context.Context, q *queue.Queue) error {
	if !c.reader.options.IsSelective() {
		return nil
	}
	return c.sort(ctx, q, q.Cursor()+1, c.bounds.Commit)
}

// sort reads entries that have been counted as waiting, and takes out those that are excluded or not due.
func (c *counter) sort(ctx context.Context, q *queue.Queue, from, to replication.EntryID) error {
	if c.budget <= 0 {
		return nil
	}
	return c.reader.read(ctx, max(from, c.bounds.First), to, func(e queue.Entry, stored *replication.Entry) bool {
		switch {
		case e.Excluded && e.ID > q.Cursor():
			c.Waiting, c.Unfinished = max(0, c.Waiting-1), max(0, c.Unfinished-1)
		case !q.Awaits(e):
		case e.Due > c.now:
			c.Waiting, c.Scheduled = max(0, c.Waiting-1), c.Scheduled+1
			c.dueAt(e.Due)
		default:
			c.waitsSince(max(e.Due, stored.AppendedAt))
		}
		c.budget -= stored.Size()
		return c.budget > 0
	})
}
