package timetable

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRun(t *testing.T) {
	for _, c := range []struct {
		name   string
		takes  time.Duration
		cancel time.Duration
		starts []time.Duration
		end    time.Duration
	}{
		{"quick tasks run one after the other", 1, 1000, []time.Duration{0, 1, 2, 3}, 4},
		{"slow tasks overlap to keep the schedule", 15, 1000, []time.Duration{0, 10, 20, 30}, 45},
		{"the limit delays the schedule", 100, 1000, []time.Duration{0, 10, 100, 110}, 210},
		{"running tasks are awaited after the end of the context", 15, 12, []time.Duration{0, 10, -1, -1}, 25},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(context.Background(), c.cancel)
				defer cancel()
				began, starts := time.Now(), []time.Duration{-1, -1, -1, -1}
				Run(ctx, len(starts), 40, 2, func(i int) {
					starts[i] = time.Since(began)
					time.Sleep(c.takes)
				})
				if end := time.Since(began); !slices.Equal(starts, c.starts) || end != c.end {
					t.Errorf("tasks began at %v and ended at %v, want %v and %v", starts, end, c.starts, c.end)
				}
			})
		})
	}
}
