package cut

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/turn"
)

// attemptsTimeout is how long a statement tries to cut its streams. It outlasts a correction of the clocks: the nodes
// compare them every second while they differ, and need two or three comparisons to find that they agree again.
const attemptsTimeout = 5 * time.Second

// Attempts paces a statement that tries again after an error of Cut.Fit. The zero value has made no attempt.
type Attempts struct {
	began time.Time // when the first attempt failed
	pause backoff.Delay
}

// AwaitNext returns true when it is time to fit new pins, or false if the statement has to fail.
func (a *Attempts) AwaitNext(ctx context.Context, c *Cut, unfit error) bool {
	if a.began.IsZero() {
		a.began, a.pause = time.Now(), backoff.Delay{Min: time.Millisecond, Max: 100 * time.Millisecond}
	}
	if !c.mayPass(unfit) || time.Since(a.began) >= attemptsTimeout {
		return false
	}
	turn.Of(ctx).Pause()
	return a.pause.Wait(ctx)
}

// mayPass reports whether an error of Fit may go away, so that waiting is worthwhile. Once the time of the cut is
// fixed, the statement usually cannot succeed, and the client has to repeat the whole transaction. Waiting then helps
// only while the clocks differ, because an immediate repetition would fail too.
func (c *Cut) mayPass(unfit error) bool {
	doubt := DoubtOf(unfit)
	if c.fixed == nil {
		return doubt != NoMajority
	}
	_, skew := c.streams.Clocks()
	return doubt == Clocks && skew.Left > 0
}
