package cut

import (
	"context"
	"math"

	"github.com/walle-log/walle/engine"
)

// IsQuiet reports whether pins fit together although no majority has just confirmed them. They fit if a majority has
// answered about each of the streams since the latest change that any of the pins shows (C1, C3). IsQuiet returns false
// if all pins are confirmed, because Fit can cut those without relying on clocks.
func (c *Cut) IsQuiet(ctx context.Context, pins []*engine.Pin) bool {
	if confirmed(pins) {
		return false
	}
	skew := c.skew()
	changed, known := int64(0), int64(math.MaxInt64)
	for _, p := range pins {
		appended, err := c.endTime(ctx, p)
		if err != nil {
			return false
		}
		trimmed, complete := c.streams.Known(p)
		if p.Confirmed {
			complete = c.asked
		}
		changed, known = max(changed, appended+skew, trimmed), min(known, complete)
	}
	return changed < known
}

// stillRounds limits the questions of byStandstill.
const stillRounds = 5

// byStandstill tries to cut pins when timestamps cannot decide. It asks for the ends three times. If at most one
// stream changes between the first and the third question, the second question has found a state that really existed,
// whatever the clocks say. That is the state at the instant when the changing stream answered.
func (c *Cut) byStandstill(ctx context.Context, pins []*engine.Pin) (found bool) {
	var first, second []engine.End
	for range stillRounds {
		third, err := c.askConfirmed(ctx, pins)
		if err != nil {
			return false
		}
		if first != nil && countChanged(first, third) <= 1 {
			for i, p := range pins {
				p.Bounds = second[i].Bounds
			}
			return true
		}
		first, second = second, third
	}
	return false
}

func countChanged(before, after []engine.End) (n int) {
	for i := range before {
		if before[i].Bounds != after[i].Bounds {
			n++
		}
	}
	return n
}
