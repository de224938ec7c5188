package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The limits of one append in the cluster.
const (
	maxGroupBytes   = 16 << 20
	maxGroupEntries = 1 << 16
)

const (
	maxBacklog    = 8 << 20 // bytes without an outcome, beyond which Send blocks
	entryOverhead = 128     // the bytes that an entry is charged in addition to its data
)

// Pending is an append whose outcome is not known yet.
type Pending struct {
	columns []pgconn.FieldDescription // the columns of values; nil for a stream of bytes
	values  [][]byte                  // a value for each column, or the data of each entry
	cost    int64
	ordered bool    // later appends may depend on this one, so its failure ends the claim
	series  *series // if set, only the later appends of the same series depend on this one

	done     chan struct{}
	position Position
	appended time.Time // the appended_at of its last entry
	err      error
}

// series is a run of ordered appends that must have no gap, such as the parts of a snapshot. If one of them is
// refused for lack of space, the rest fail too, and the claim goes on. Either every append of a claim belongs to a
// series, or none does.
type series struct {
	freesSpace bool  // a trim will follow, so the appends are allowed despite a full disk or a quota
	refusal    error // guarded by Claim.mu
}

func (p *Pending) freesSpace() bool { return p.series != nil && p.series.freesSpace }

// entries returns the number of entries that p appends.
func (p *Pending) entries() int {
	if p.columns != nil {
		return 1
	}
	return len(p.values)
}

// Wait returns the outcome of the append, and the position of its last entry. If ctx ends first, the error is
// ErrUnknown; the append goes on, and you can wait again.
func (p *Pending) Wait(ctx context.Context) (Position, error) {
	select {
	case <-p.done:
		return p.position, p.err
	default:
	}
	select {
	case <-p.done:
		return p.position, p.err
	case <-ctx.Done():
		return Position{}, unknown(context.Cause(ctx))
	}
}

// Append appends entries atomically, and returns the position of the last one. One call takes at most 65,536 entries,
// with a total of 16 MiB. Concurrent calls are pipelined. If the claim has to move, the entries are appended exactly
// once.
//
// With ErrUnknown, they may or may not be in the stream; that happens only if ctx or the claim ends. With any other
// error they are not, and never will be.
func (c *Claim) Append(ctx context.Context, entries ...[]byte) (Position, error) {
	return c.queueEntries(ctx, entries, false).Wait(ctx)
}

// Send is like Append, but does not wait for the outcome. It copies the entries, and blocks only while 8 MiB are in
// flight. Appends are committed in the order of the calls, and none is left out: if one fails, the claim ends, so the
// later ones fail too.
func (c *Claim) Send(ctx context.Context, entries ...[]byte) *Pending {
	return c.queueEntries(ctx, entries, true)
}

func (c *Claim) queueEntries(ctx context.Context, entries [][]byte, ordered bool) *Pending {
	p := &Pending{ordered: ordered, done: make(chan struct{})}
	size := 0
	for _, data := range entries {
		size += len(data)
	}
	var err error
	switch {
	case !holdsBytes(*c.columns.Load()):
		err = fmt.Errorf("stream %q has columns: use AppendRow", string(c.stream))
	case len(entries) == 0:
		err = errors.New("an append needs at least one entry")
	case size > maxGroupBytes || len(entries) > maxGroupEntries:
		err = fmt.Errorf("an append of %d bytes in %d entries exceeds the limit of %d bytes in %d entries",
			size, len(entries), maxGroupBytes, maxGroupEntries)
	default:
		p.values, p.cost = copyEntries(entries, size), int64(size+len(entries)*entryOverhead)
		err = c.enqueue(ctx, p)
	}
	if err != nil {
		if ordered {
			c.retire(fmt.Errorf("an append has failed: %v", err))
		}
		p.err = err
		close(p.done)
	}
	return p
}

// copyEntries copies the entries into one allocation. No copy is nil, because nil would be sent as NULL.
func copyEntries(entries [][]byte, size int) [][]byte {
	copies, all := make([][]byte, len(entries)), make([]byte, 0, size)
	for i, data := range entries {
		all = append(all, data...)
		copies[i] = all[len(all)-len(data):]
	}
	return copies
}

// enqueue queues p for the claim's link to send. After an error, p will not be sent.
func (c *Claim) enqueue(ctx context.Context, p *Pending) error {
	err := c.room.await(ctx, func() bool { return c.backlog.Load() < maxBacklog || c.ctx.Err() != nil })
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ctx.Err() != nil:
		return context.Cause(c.ctx)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case p.series != nil && p.series.refusal != nil:
		return p.series.refusal
	}
	c.backlog.Add(p.cost)
	if c.unsent = append(c.unsent, p); len(c.unsent) == 1 {
		c.wakeSender()
	}
	return nil
}

// settle gives a queued append its outcome.
func (c *Claim) settle(p *Pending, at Position, err error) {
	if err == nil {
		c.tail.Store(at.Entry)
	}
	p.position, p.err = at, err
	close(p.done)
	c.backlog.Add(-p.cost)
	c.room.notify()
}

// commit settles the oldest append, which has been committed with this term and time.
func (c *Claim) commit(p *Pending, term int64, appended time.Time) {
	p.appended = appended
	c.settle(p, Position{c.identity.fingerprint(), c.tail.Load() + int64(p.entries()), term}, nil)
}
