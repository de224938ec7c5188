package cut

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/engine"
)

// together cuts streams that were pinned by the same question. It only adds entries at their ends (C2). An error means doubt.
func (c *Cut) together(ctx context.Context, pins []*engine.Pin) error {
	ends, err := c.ask(ctx, pins)
	if err != nil || c.byTime(ctx, pins, ends) == nil {
		return err
	}
	return c.byStandstill(ctx, pins)
}

// byTime cuts pins by appended_at, unless the second question has found the same ends.
//
// The time of the cut is the latest among their last entries. The reader's clock would not do: if it is behind, the cut
// would lack acknowledged entries. The first entries stay those of the first question, and the ends are at least those of
// the second, so each trim comes with the appends before it (C3).
func (c *Cut) byTime(ctx context.Context, pins []*engine.Pin, ends []engine.End) error {
	var doubt error
	moved := false
	for i, p := range pins {
		if !ends[i].Confirmed {
			doubt = errDoubt
		}
		moved = moved || ends[i].Commit > p.Commit || ends[i].First > p.First
		p.Commit = max(p.Commit, ends[i].Commit)
	}
	if !moved {
		return doubt
	}
	var until int64
	var dated []*engine.Pin
	for _, p := range pins {
		if at, err := c.endTime(ctx, p); err != nil {
			doubt = err
		} else {
			until, dated = max(until, at), append(dated, p)
		}
	}
	return cmp.Or(c.extend(ctx, dated, until), doubt)
}

// extend adds the entries up to a time, until a question finds no more of them. An entry that one question finds may be
// the effect of one that was acknowledged while that question was on its way (C1).
func (c *Cut) extend(ctx context.Context, pins []*engine.Pin, until int64) error {
	for range maxRounds {
		ends, err := c.ask(ctx, pins)
		if err != nil {
			return err
		}
		grown := false
		for i, p := range pins {
			last, err := c.streams.LastUntil(ctx, reaching(p, ends[i].Commit), p.Commit, until)
			if err != nil {
				return err
			}
			grown, p.Commit = grown || last > p.Commit, last
		}
		if !grown {
			return c.finish(ctx, pins, ends, until)
		}
	}
	return errDoubt
}

// finish adds the trims up to the time of the cut (C3). ends are those of the last question.
func (c *Cut) finish(ctx context.Context, pins []*engine.Pin, ends []engine.End, until int64) (doubt error) {
	for i, p := range pins {
		if !ends[i].Confirmed {
			doubt = errDoubt
		} else if ends[i].First > p.First {
			if first, ok := c.streams.FirstAt(ctx, p, until); ok {
				p.First = max(p.First, min(first, ends[i].First, p.Commit+1))
			} else {
				doubt = errDoubt
			}
		}
	}
	if _, skew := c.streams.Clocks(); skew > 0 {
		if next, err := c.firstLeftOut(ctx, pins, ends); err != nil || next <= until+skew {
			return errDoubt
		}
	}
	return doubt
}
