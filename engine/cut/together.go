package cut

import (
	"context"

	"github.com/walle-log/walle/engine"
)

// together makes pins that were taken in one question to the members show the same time. It never moves the end of a
// pin back (C2).
func (c *Cut) together(ctx context.Context, pins []*engine.Pin) error {
	ends, err := c.ask(ctx, pins)
	if err != nil {
		return err
	}
	if err := c.byTime(ctx, pins, ends); err != nil && !c.byStandstill(ctx, pins) {
		return err
	}
	return nil
}

// byTime cuts pins by appended_at, unless the second question has found the same ends.
//
// The time of the cut is the latest date among the pins' last entries. The reader's clock would not do: if it is
// behind, the cut would lack acknowledged entries. Each pin keeps its beginning from the first question, and takes its
// end from the second question or a later one. So a pin that shows a trim also has the appends before that trim (C3).
func (c *Cut) byTime(ctx context.Context, pins []*engine.Pin, ends []engine.End) error {
	var doubt error
	moved := false
	for i, p := range pins {
		if !ends[i].Confirmed {
			doubt = NoMajority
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
			doubt = worse(doubt, err)
		} else {
			until, dated = max(until, at), append(dated, p)
		}
	}
	return worse(doubt, c.extend(ctx, dated, until))
}

// extend adds the entries dated at or before the parameter until to the pins, and repeats that until a question finds
// no more of them. One question is not enough: an entry that it finds may have been caused by an entry that was
// acknowledged while the question was on its way (C1).
//
// With many streams, each question may find yet another slow append, so extend stops after maxRounds. That is safe once
// a question was asked after the time of the cut. Any entry that caused one of those slow appends was acknowledged
// before that time, so that question has found the cause.
func (c *Cut) extend(ctx context.Context, pins []*engine.Pin, until int64) error {
	for round := 1; ; round++ {
		asked, _ := c.streams.Clocks()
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
		if !grown || (round == maxRounds && asked > until+c.skew()) {
			return c.finish(ctx, pins, ends, until)
		}
		if round == maxRounds {
			return Clocks
		}
	}
}

// finish adds the trims up to the time of the cut (C3). The parameter ends holds the answers to the last question.
func (c *Cut) finish(ctx context.Context, pins []*engine.Pin, ends []engine.End, until int64) (doubt error) {
	for i, p := range pins {
		if !ends[i].Confirmed {
			doubt = worse(doubt, NoMajority)
		} else if ends[i].First > p.First {
			if first, ok := c.streams.FirstAt(ctx, p, until); ok {
				p.First = max(p.First, min(first, ends[i].First, p.Commit+1))
			} else if !c.streams.IsExpired(ctx, p, ends[i].First) {
				doubt = worse(doubt, TrimError{p.Stream})
			}
		}
	}
	if skew := c.skew(); skew > 0 {
		if next, err := c.firstLeftOut(ctx, pins, ends); err != nil || next <= until+skew {
			return worse(doubt, Clocks)
		}
	}
	return doubt
}
