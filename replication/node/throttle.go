package node

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
)

// maxPauseRatio limits the pause between two pages of a long scan to this multiple of the time
// spent on the last page. So slow syncs leave a scan at least a fifth of its speed.
const maxPauseRatio = 4

// Throttle slows long scans down in favour of appends: an append has a client waiting for
// each answer, a scan of a million entries only for the last one.
type Throttle struct {
	Since replication.Time // when work for the current page began
}

// Wait pauses before the next page of a long scan. pressure is how long Node.WritePressure
// asks background work to pause; Wait limits it. The page and its pause take at least Node.Headroom. Wait ends early
// when ctx does.
func (c *Throttle) Wait(ctx context.Context, clock Clock, pressure, headroom time.Duration) {
	worked := time.Duration(clock.Now() - c.Since)
	if pause := max(min(pressure, maxPauseRatio*worked), headroom-worked); pause > 0 {
		turn.Of(ctx).Pause()
		over := time.NewTimer(pause)
		defer over.Stop()
		select {
		case <-over.C:
		case <-ctx.Done():
		}
	}
	c.Since = clock.Now()
}
