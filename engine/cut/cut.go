package cut

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/engine/grace"
	"github.com/walle-log/walle/replication"
)

// Streams tells when the entries of pinned streams were appended and trimmed. A pin is a snapshot of one stream.
// *engine.Pins implements it. Times are in µs since 1970.
type Streams interface {
	Clocks() (wall int64, skew clock.Skew)
	CompareClock(ctx context.Context)
	TimeOf(ctx context.Context, p *engine.Pin, id replication.EntryID) (int64, error)
	LastUntil(ctx context.Context, p *engine.Pin, after replication.EntryID, wall int64) (replication.EntryID, error)
	FirstAt(ctx context.Context, p *engine.Pin, wall int64) (_ replication.EntryID, ok bool)
	LeadAt(ctx context.Context, p *engine.Pin, wall int64) int64
	IsExpired(ctx context.Context, p *engine.Pin, below replication.EntryID) bool
	Known(p *engine.Pin) (trimmed, complete int64)
}

// Ask returns the present ends of pinned streams.
type Ask func(context.Context, []*engine.Pin) ([]engine.End, error)

// Cut holds the pins of one statement or transaction. For each set of new streams, the caller calls Begin, asks for
// their ends, and then calls Fit and Keep. One goroutine uses a Cut.
type Cut struct {
	streams  Streams
	ask      Ask
	pins     []*engine.Pin
	asked    int64      // the time of the last Begin
	answered int64      // the time of the last Keep
	instant  int64      // the pins have all entries that were acknowledged before this time
	stale    error      // if not nil, why the pins may lack some of those entries
	clocks   clock.Skew // the clocks' skew at the first question
	fixed    *window    // nil while new pins may show the present
}

const (
	// maxAhead is how far the end of a stream may be dated ahead of this node's clock, beyond the skew. If a later
	// date could set the time of the cut, that time would lie in the future. The other streams would then keep
	// getting entries that belong to the cut.
	maxAhead = int64(grace.MinLead / time.Microsecond)
	// maxRounds limits how often extend asks for the ends of the streams. A writer whose clock is behind could
	// otherwise keep it going, by appending ever more entries that are dated before the cut.
	maxRounds = 8
	// maxEarlier is the number of pins at which the time of the cut is fixed. With fewer pins, each new pin asks
	// again for the ends of all earlier ones.
	maxEarlier = 64
)

// New returns a cut without pins.
func New(streams Streams, ask Ask) *Cut { return &Cut{streams: streams, ask: ask} }

// Begin must be called before the caller asks for the ends of new pins.
func (c *Cut) Begin() {
	now, skew := c.streams.Clocks()
	c.asked = now
	if len(c.pins) == 0 {
		c.instant, c.clocks = now, skew
	}
}

// Fit moves the bounds of new pins to the time of the cut. After an error, the pins may show different times, and
// DoubtOf tells why. The function least returns the entry that a new pin must at least include, because the session
// has claimed its stream.
func (c *Cut) Fit(ctx context.Context, added []*engine.Pin, least func(*engine.Pin) replication.EntryID) (err error) {
	if c.fixed == nil && len(added) > 1 {
		err = c.together(ctx, added)
	}
	if len(c.pins) == 0 {
		return err
	}
	if c.fixed == nil {
		c.streams.CompareClock(ctx)
		c.fixed = c.backdate(ctx)
	}
	if c.fixed != nil {
		return c.rewindAll(ctx, added, least)
	}
	if !confirmed(added) {
		return worse(err, NoMajority)
	}
	return err
}

// Keep adds a copy of a pin for which Fit has been called.
func (c *Cut) Keep(p *engine.Pin) {
	c.pins = append(c.pins, new(*p))
	c.answered, _ = c.streams.Clocks()
	if !p.Confirmed {
		c.stale = NoMajority
	}
}

// Advance moves the end of a kept pin. When a session claims a stream, the end of that stream's pin moves, and the
// caller must call Advance before it reads through the pin. Until then, the cut stays where it was. Advance fails with
// Claimed unless the other pins are still complete at the time of the new end.
func (c *Cut) Advance(ctx context.Context, moved *engine.Pin) error {
	i := slices.IndexFunc(c.pins, func(p *engine.Pin) bool { return p.Stream == moved.Stream })
	if i < 0 || c.pins[i].Commit >= moved.Commit {
		return nil
	}
	if others := slices.Delete(slices.Clone(c.pins), i, i+1); len(others) > 0 {
		if change := c.firstChange(ctx, others); change < math.MaxInt64 {
			if at, err := c.endTime(ctx, moved); err != nil || change <= at+c.skew() {
				return Claimed
			}
		}
	}
	c.pins[i].Commit, c.fixed = moved.Commit, nil
	c.answered, _ = c.streams.Clocks()
	return nil
}

// skew returns how much the clocks may have differed since the first question, in µs.
func (c *Cut) skew() int64 {
	_, now := c.streams.Clocks()
	return now.Since(c.clocks).Microseconds()
}

// isAhead reports whether an entry's writer must have had a wrong clock. The parameter existed is a time at which the
// entry is known to have existed, and the parameter dated is the entry's timestamp.
func (c *Cut) isAhead(dated, existed int64) bool { return dated > existed+c.skew()+maxAhead }

func confirmed(pins []*engine.Pin) bool {
	return !slices.ContainsFunc(pins, func(p *engine.Pin) bool { return !p.Confirmed })
}

// askConfirmed is like ask, but fails unless a majority has confirmed each end.
func (c *Cut) askConfirmed(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
	ends, err := c.ask(ctx, pins)
	if err == nil && slices.ContainsFunc(ends, func(e engine.End) bool { return !e.Confirmed }) {
		return nil, NoMajority
	}
	return ends, err
}

// reaching returns a copy of p that ends at commit.
func reaching(p *engine.Pin, commit replication.EntryID) *engine.Pin {
	wider := *p
	wider.Commit = commit
	return &wider
}

// endTime returns the time of the last entry of p, or 0 if it has none. It fails if that time lies too far in the
// future: see isAhead.
func (c *Cut) endTime(ctx context.Context, p *engine.Pin) (int64, error) {
	if p.Commit < p.First {
		return 0, nil
	}
	at, err := c.streams.TimeOf(ctx, p, p.Commit)
	if now, _ := c.streams.Clocks(); err == nil && c.isAhead(at, now) {
		return 0, Ahead
	}
	return at, err
}

// firstLeftOut returns the earliest time among the entries that the pins leave out, up to the given ends of their
// streams. It returns math.MaxInt64 if there are none.
func (c *Cut) firstLeftOut(ctx context.Context, pins []*engine.Pin, ends []engine.End) (int64, error) {
	earliest := int64(math.MaxInt64)
	for i, p := range pins {
		if ends[i].Commit > p.Commit {
			at, err := c.endTime(ctx, reaching(p, p.Commit+1))
			if err != nil {
				return 0, err
			}
			earliest = min(earliest, at)
		}
	}
	return earliest, nil
}
