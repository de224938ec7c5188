package cut

import (
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/engine"
)

// window is the time at which a transaction sees the streams that it reads later. The pins (snapshots) of those streams
// must include all entries dated up to window.until, and no entry dated after window.from. Usually the two times are
// equal. If window.from is earlier, a stream fits the cut only if it has not changed between the two times.
type window struct {
	from, until int64
	cause       error // why the fields from and until differ
}

// widened allows for clocks that differ by skew.
func (w window) widened(skew int64) window {
	if skew == 0 {
		return w
	}
	return window{w.from - skew, w.until + skew, Clocks}
}

// backdate returns the time for the streams that a transaction reads from now on. It returns nil if the new pins can
// show the present: no stream of an earlier pin has changed, and there are fewer than maxEarlier pins.
func (c *Cut) backdate(ctx context.Context) *window {
	if change := c.firstChange(ctx, c.pins); change < math.MaxInt64 {
		return new(c.windowUpTo(ctx, min(change-1, c.asked)))
	}
	c.instant, c.stale = c.asked, nil
	if len(c.pins) < maxEarlier {
		return nil
	}
	return &window{from: c.instant, until: c.instant}
}

// firstChange returns the time of the earliest change that the pins leave out. It returns math.MaxInt64 if there is
// no such change, and 0 if the change may have come right after the pins were taken.
func (c *Cut) firstChange(ctx context.Context, pins []*engine.Pin) int64 {
	ends, err := c.askConfirmed(ctx, pins)
	if err != nil || !slices.EqualFunc(pins, ends, func(p *engine.Pin, e engine.End) bool { return e.First <= p.First }) {
		return 0
	}
	leftOut, err := c.firstLeftOut(ctx, pins, ends)
	if err != nil {
		return 0
	}
	return leftOut
}

// windowUpTo returns the time of the cut. The caller guarantees that no entry dated at or before the parameter safe
// was caused by a change that the pins leave out.
//
// The result is usually equal to safe. It is later if the first change that the pins leave out took long to commit:
//
//  1. An order is dated 10, and waits for its majority.
//  2. A payment for another order is dated 11, and acknowledged.
//  3. At 12, a transaction pins orders. Then the order of step 1 is committed.
//
// The transaction must find the payment (C2). No entry that was dated before step 3 can have been caused by an entry
// that the pins leave out. So the cut is never earlier than step 3.
func (c *Cut) windowUpTo(ctx context.Context, safe int64) window {
	needed, undated := c.latestEnd(ctx)
	at := max(needed, safe-2*c.skew()) // so that the widened window still excludes the effects of that change
	w := window{from: at, until: at}
	if undated != nil { // the causes of a pinned entry are still older than the answer that pinned it
		w = window{needed, max(needed, c.answered), undated}
	} else if err := c.checkTrimsUntil(ctx, at); err != nil {
		w = window{at, c.answered, err}
	}
	if c.stale != nil && safe < w.from {
		w.from, w.cause = safe, c.stale
	}
	return w
}

// latestEnd returns the latest of c.instant and the dates of the pinned entries. It also returns an error if the end
// of some pin has no usable date, and was therefore ignored.
func (c *Cut) latestEnd(ctx context.Context) (latest int64, undated error) {
	latest = c.instant
	for _, p := range c.pins {
		at, err := c.endTime(ctx, p)
		if c.isAhead(at, c.answered) { // even if the clock has caught up since
			at, err = 0, Ahead
		}
		latest, undated = max(latest, at), worse(undated, err)
	}
	return latest, undated
}

// checkTrimsUntil fails if a pin may include a trim from after wall, such as one that was made while the members were
// asked for that pin.
func (c *Cut) checkTrimsUntil(ctx context.Context, wall int64) error {
	for _, p := range c.pins {
		if wall < c.answered && p.Confirmed && c.hasTrimAfter(ctx, p, wall) {
			return TrimError{p.Stream}
		}
	}
	return nil
}

// hasTrimAfter reports whether p may show a trim that was made after wall. Trims by retention do not count.
func (c *Cut) hasTrimAfter(ctx context.Context, p *engine.Pin, wall int64) bool {
	if p.First <= 1 {
		return false
	}
	first, _ := c.streams.FirstAt(ctx, p, wall)
	return first < p.First && !c.streams.IsExpired(ctx, p, p.First)
}
