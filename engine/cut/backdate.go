package cut

import (
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// backdate cuts streams that a transaction reads later than others. An error means doubt.
//
// If no earlier pin has changed, all pins show the present. Otherwise the new ones end just before the earliest entry that
// the earlier ones leave out. But that entry may have been on its way for long:
//
//  1. An order is dated 10, and waits for its majority.
//  2. A payment for another order is dated 11, and acknowledged.
//  3. At 12, a transaction pins orders. Then the order of step 1 is committed.
//
// The transaction must find the payment (C2). Nothing that was dated before step 3 can be the effect of an entry that
// the pins leave out, so the cut is never earlier than that.
func (c *Cut) backdate(ctx context.Context, added []*engine.Pin, least func(*engine.Pin) replication.EntryID) error {
	ends, err := c.askConfirmed(ctx, c.pins)
	if err != nil {
		return err
	}
	leftOut, err := c.firstLeftOut(ctx, c.pins, ends)
	if err != nil {
		return err
	}
	for i, p := range c.pins {
		if ends[i].First > p.First && !c.stale && !c.Exact { // the trim may have come right after the pin
			leftOut = min(leftOut, c.instant)
		}
	}
	if leftOut < math.MaxInt64 {
		return c.rewindAll(ctx, added, leftOut, least)
	}
	c.instant, c.stale = c.asked, false
	return nil
}

// rewindAll cuts new pins before the time of the earliest change that the earlier ones leave out.
func (c *Cut) rewindAll(ctx context.Context, added []*engine.Pin, leftOut int64, least func(*engine.Pin) replication.EntryID) error {
	if c.Exact {
		return errDoubt
	}
	needed := c.instant
	for _, p := range c.pins {
		at, err := c.endTime(ctx, p)
		if err != nil {
			return err
		}
		needed = max(needed, at)
	}
	safe := leftOut - 1 // an entry up to this time is not the effect of one that is left out
	if !c.stale {
		safe = max(safe, needed)
	}
	_, skew := c.streams.Clocks()
	until := max(safe-skew, needed+skew)
	if c.showsTrimAfter(ctx, until) {
		return errDoubt
	}
	then := make([]engine.Pin, len(added))
	for i, p := range added {
		then[i] = *p
		if err := c.rewind(ctx, &then[i], until); err != nil {
			return err
		}
		if at, err := c.endTime(ctx, &then[i]); err != nil || at > safe-skew || then[i].Commit < min(least(p), p.Commit) {
			return errDoubt
		}
	}
	for i, p := range added {
		*p = then[i]
	}
	return nil
}

// showsTrimAfter reports whether an earlier pin may have a trim that came after a time, as during its question.
func (c *Cut) showsTrimAfter(ctx context.Context, wall int64) bool {
	return wall < c.answered && slices.ContainsFunc(c.pins, func(p *engine.Pin) bool {
		if p.First <= 1 {
			return false
		}
		first, ok := c.streams.FirstAt(ctx, p, wall)
		return !ok || first < p.First
	})
}

// rewind gives p the bounds that its stream had at a time (C3).
func (c *Cut) rewind(ctx context.Context, p *engine.Pin, until int64) error {
	last, err := c.endTime(ctx, p)
	if err != nil {
		return err
	}
	mayHaveGrown := last > until || p.Commit < p.First
	if p.First > 1 {
		first, ok := c.streams.FirstAt(ctx, p, until)
		if !ok {
			return errDoubt
		}
		if first < p.First {
			p.First = first
			if _, err := c.streams.TimeOf(ctx, p, first); err != nil { // it was erased at once, since nobody was reading
				return err
			}
		}
	}
	if mayHaveGrown {
		p.Commit, err = c.streams.LastUntil(ctx, p, p.First-1, until)
	}
	return err
}
