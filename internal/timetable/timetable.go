// Package timetable runs many small tasks in the background with as little concurrency as their deadline allows.
//
// To test it: go test ./internal/timetable
package timetable

import (
	"context"
	"time"
)

// Run calls task(0) to task(n-1), each in a goroutine, and returns when all have returned. A task begins as soon as
// the earlier tasks have ended. It begins without waiting for them if it would otherwise fall behind a schedule that
// spreads the tasks evenly over period. No more than limit tasks run at once, and no task begins after ctx has ended.
func Run(ctx context.Context, n int, period time.Duration, limit int, task func(i int)) {
	began, running := time.Now(), 0
	ended := make(chan struct{}, limit)
	for i := range n {
		due := began.Add(period / time.Duration(n) * time.Duration(i))
		for running == limit || running > 0 && time.Now().Before(due) {
			var late <-chan time.Time
			if running < limit {
				late = time.After(time.Until(due))
			}
			select {
			case <-ended:
				running--
			case <-late:
			}
		}
		if ctx.Err() != nil {
			break
		}
		running++
		go func() {
			task(i)
			ended <- struct{}{}
		}()
	}
	for range running {
		<-ended
	}
}
