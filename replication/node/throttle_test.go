package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A long scan pauses for a busy node, but never stops.
func TestThrottle(t *testing.T) {
	const worked = 10 * time.Millisecond
	for _, test := range []struct {
		name           string
		pressure, want time.Duration
		timeout        time.Duration // of the reader
	}{
		{"idle", 0, 0, time.Hour},
		{"busy", 30 * time.Millisecond, 30 * time.Millisecond, time.Hour},
		{"overrun", time.Second, maxPauseRatio * worked, time.Hour},
		{"cancelled", 30 * time.Millisecond, 5 * time.Millisecond, 5 * time.Millisecond},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var clock bubbleClock
				c := Throttle{Since: clock.Now()}
				time.Sleep(worked)
				ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
				defer cancel()
				began := time.Now()
				c.Wait(ctx, clock, test.pressure, 0)
				if rested := time.Since(began); rested != test.want || c.Since != clock.Now() {
					t.Fatalf("rested for %v, want %v; works since %v", rested, test.want, c.Since)
				}
			})
		})
	}
}
