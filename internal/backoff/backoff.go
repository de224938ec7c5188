// Package backoff spaces out the attempts of a loop that retries. The loop itself decides what to retry, and for
// how long.
//
// To test it: go test ./internal/backoff
package backoff

import (
	"context"
	"time"
)

// Delay is a series of pauses that doubles from Min up to Max. It has no jitter, so that simulated runs repeat: a
// caller that needs jitter adds it from its own source of randomness.
type Delay struct {
	Min, Max time.Duration
	last     time.Duration
}

// Next returns the next pause.
func (d *Delay) Next() time.Duration {
	d.last = min(max(2*d.last, d.Min), d.Max)
	return d.last
}

// Reset makes the series begin again.
func (d *Delay) Reset() { d.last = 0 }

// Wait sleeps for the next pause. It returns false if ctx ends first.
func (d *Delay) Wait(ctx context.Context) bool { return Sleep(ctx, d.Next()) }

// NewTicker returns a ticker for retries that a timeout limits. Its period is a microsecond longer than the
// given interval, because the timeout is usually a multiple of that interval. With the exact interval, the last tick
// would coincide with the timeout, and chance would decide whether one more useless attempt is made.
func NewTicker(every time.Duration) *time.Ticker { return time.NewTicker(every + time.Microsecond) }

// Sleep waits for a time. It returns false if ctx ends first.
func Sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
		return true
	case <-ctx.Done():
		return false
	}
}
