package engine

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine/status"
)

// TestLatencies fails if a quantile is more than 13% off, or includes appends from over a minute ago.
func TestLatencies(t *testing.T) {
	near := func(got, want time.Duration) bool { return (got - want).Abs() <= want*13/100 }
	for took := 40 * time.Microsecond; took < time.Second; took += took / 7 {
		var l latencies
		l.add(0, time.Hour)
		for i := range 100 {
			l.add(time.Minute+time.Duration(i)*500*time.Millisecond, took+time.Duration(i/98)*99*took)
		}
		if got := l.recent(110 * time.Second); !near(got.Median, took) || !near(got.P99, 100*took) {
			t.Errorf("98 appends of %v, and two of 100 times that: %+v", took, got)
		}
		if got := l.recent(170 * time.Second); got != (status.Latency{}) {
			t.Errorf("a minute after the last append: %+v", got)
		}
	}
}
