package supervisor

import (
	"testing"
	"testing/synctest"
	"time"
)

// Appends must overlap on a long way, but not on a short one or while they queue, and a way may become longer.
func TestWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow()
		for _, phase := range []struct {
			takes         time.Duration
			appends, want int
		}{
			{3 * time.Millisecond, 20, maxInFlight},
			{9 * time.Millisecond, 20, 1},
			{9 * time.Millisecond, remembered, maxInFlight},
			{nearby / 2, 100, 1},
		} {
			most := 0
			for i := range phase.appends + 2*maxInFlight {
				w.await()
				time.AfterFunc(phase.takes, w.begin())
				if i >= phase.appends {
					most = max(most, w.inFlight)
				}
			}
			if most != phase.want {
				t.Errorf("%+v: %d in flight", phase, most)
			}
		}
	})
}
