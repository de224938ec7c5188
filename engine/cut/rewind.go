package cut

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

func (c *Cut) rewindAll(ctx context.Context, added []*engine.Pin, least func(*engine.Pin) replication.EntryID) (err error) {
	for _, p := range added {
		err = worse(err, c.rewind(ctx, p, least(p)))
	}
	return err
}

// rewind gives a new pin the bounds that its stream had at the time of the cut. It leaves the pin unchanged if the
// rewound pin would end before the entry with the id least, or if the stream's timestamps are unusable.
func (c *Cut) rewind(ctx context.Context, p *engine.Pin, least replication.EntryID) error {
	then, w := *p, c.fixed.widened(c.skew())
	trimmed := c.rewindFirst(ctx, &then, w)
	last, err := c.rewindEnd(ctx, &then, w.until)
	if err != nil {
		return err
	}
	if then.Commit < min(least, p.Commit) {
		return Claimed
	}
	*p = then
	if last > max(w.from, 0) {
		return worse(trimmed, w.cause)
	}
	return trimmed
}

// rewindFirst undoes, for the pin, the trims that were made after the cut (C3). If the stream had no readers, the
// trimmed entries may be erased already. That is an error, unless retention had expired them.
//
// There are two reasons for that exception. pg_dump and postgres_fdw do not repeat a failed transaction. And retention,
// unlike a program's TRIM, does not rely on a later entry such as a checkpoint, which the cut would leave out.
func (c *Cut) rewindFirst(ctx context.Context, p *engine.Pin, w window) error {
	if !p.Confirmed {
		return NoMajority
	}
	if p.First <= 1 {
		return nil
	}
	first, ok := c.streams.FirstAt(ctx, p, w.until)
	if first >= p.First || (ok && c.isReadable(ctx, *p, first)) { // one member is enough to show that no trim is later
		p.First = min(p.First, first)
	} else if !c.streams.IsExpired(ctx, p, p.First) {
		return TrimError{p.Stream}
	}
	if w.from < w.until && c.hasTrimAfter(ctx, p, w.from) {
		return w.cause
	}
	return nil
}

// isReadable reports whether a replica still keeps the trimmed entries from first on (package grace).
func (c *Cut) isReadable(ctx context.Context, p engine.Pin, first replication.EntryID) bool {
	p.First = first
	_, err := c.streams.TimeOf(ctx, &p, first)
	return err == nil
}

// rewindEnd removes the entries dated later than the parameter until from the pin, and returns the endTime of the
// shortened pin.
func (c *Cut) rewindEnd(ctx context.Context, p *engine.Pin, until int64) (int64, error) {
	last, err := c.endTime(ctx, p)
	if err != nil || last <= until {
		return last, err
	}
	if p.Confirmed && c.isAhead(until+c.streams.LeadAt(ctx, p, until), until) { // the clock has caught up since
		return 0, Ahead
	}
	if p.Commit, err = c.streams.LastUntil(ctx, p, p.First-1, until); err != nil {
		return 0, err
	}
	return c.endTime(ctx, p)
}
