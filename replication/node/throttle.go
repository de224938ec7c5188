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

// Throttle slows down long scans in favour of appends. A client waits for the answer to each append, whereas in a
// scan of a million entries it waits only for the last one.
type Throttle struct {
	Since replication.Time // when work for the current page began
}

// Wait pauses before the next page of a long scan. The parameter pressure is the result of Node.WritePressure, which
// Wait limits by maxPauseRatio. The parameter headroom is the result of Node.Headroom, and the page and its pause
// together take at least that long. Wait returns early when ctx ends.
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
