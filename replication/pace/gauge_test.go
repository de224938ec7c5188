package pace

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
)

// Timeouts must be stretched while a majority is slow, and at no other time.
func TestGauge(t *testing.T) {
	const quick, slow, silent = time.Millisecond, 800 * time.Millisecond, 0
	type period struct {
		seconds int
		trips   [2]time.Duration // to the two peers
	}
	of := func(seconds int, a, b time.Duration) period { return period{seconds, [2]time.Duration{a, b}} }
	for name, c := range map[string]struct {
		periods []period
		want    time.Duration
	}{
		"all are slow":            {[]period{of(20, quick, quick), of(2, slow, 2*slow)}, slow},
		"one is slow":             {[]period{of(20, quick, slow)}, 0},
		"one stall of all":        {[]period{of(5, quick, quick), of(1, slow, slow), of(1, quick, quick)}, 0},
		"the quick one has died":  {[]period{of(5, quick, slow), of(11, silent, slow)}, slow},
		"all are quick again":     {[]period{of(5, slow, slow), of(11, quick, quick)}, 0},
		"none answers any more":   {[]period{of(5, slow, slow), of(11, silent, silent)}, 0},
		"too slow to be worth it": {[]period{of(5, time.Minute, time.Minute)}, slowest},
	} {
		synctest.Test(t, func(t *testing.T) {
			var g Gauge
			for _, p := range c.periods {
				for range p.seconds {
					for peer, trip := range p.trips {
						if trip != silent {
							g.Observe(replication.NodeID(peer), trip)
							g.Observe(replication.NodeID(peer), trip/2)
						}
					}
					<-time.After(time.Second)
				}
			}
			if got := time.Duration(g.Pace()); got != c.want {
				t.Errorf("%s: the pace is %v, want %v", name, got, c.want)
			}
		})
	}
}
