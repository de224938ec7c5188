package client

import (
	"context"
	"time"
)

// gate lets as many goroutines work at a time as it has capacity, so that a burst of queries shares a few connections.
// Work that is slow gives up its place and goes on: a stream without a majority must not hold up the others.
type gate chan struct{}

// gateTime is how long one piece of work keeps its place at most.
const gateTime = 50 * time.Millisecond

// enter waits for a place, or for the end of ctx.
func (g gate) enter(ctx context.Context) (leave func()) {
	select {
	case g <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	slow := time.AfterFunc(gateTime, func() { <-g })
	return func() {
		if slow.Stop() {
			<-g
		}
	}
}
