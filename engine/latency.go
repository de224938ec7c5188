package engine

import (
	"math/bits"
	"time"

	"github.com/walle-log/walle/engine/status"
)

const (
	// latencyPeriod is the time that one histogram covers. Quantiles come from the current histogram and the previous
	// one, so they cover at most the last minute.
	latencyPeriod = 30 * time.Second

	// A bucket is a quarter of a power of two wide, so its midpoint is within 13% of every time in it. The first
	// bucket begins at 2^15 ns, which is 33 µs, and the last one ends at 137 s. Times outside that range count in the
	// nearest bucket.
	latencyLeastBits = 15
	latencyBuckets   = 22 * 4
)

// latencies counts how long the recent appends of a claim have taken. Its times are those of Engine.uptime.
type latencies struct {
	// period is the number of the period that each histogram covers. Even periods use the first histogram.
	period [2]time.Duration
	counts [2][latencyBuckets]uint32
}

func (l *latencies) add(now, took time.Duration) {
	period := now / latencyPeriod
	i := period % 2
	if l.period[i] != period {
		l.period[i], l.counts[i] = period, [latencyBuckets]uint32{}
	}
	ns := uint64(max(took, 1<<latencyLeastBits))
	power := bits.Len64(ns) - 1
	quarter := int(ns>>(power-2)) % 4
	l.counts[i][min(4*(power-latencyLeastBits)+quarter, latencyBuckets-1)]++
}

// recent returns the median and the 99th percentile of the recent appends, or zero if there was none. l may be nil.
func (l *latencies) recent(now time.Duration) (recent status.Latency) {
	if l == nil {
		return recent
	}
	var counts [latencyBuckets]uint64
	var all, seen uint64
	for i, period := range l.period {
		if period+1 < now/latencyPeriod {
			continue
		}
		for bucket, n := range l.counts[i] {
			counts[bucket] += uint64(n)
			all += uint64(n)
		}
	}
	for bucket, n := range counts {
		seen += n
		if n == 0 {
			continue
		}
		middle := time.Duration(9+2*(bucket%4)) << (bucket/4 + latencyLeastBits - 3)
		if recent.Median == 0 && 2*seen >= all {
			recent.Median = middle
		}
		if recent.P99 == 0 && 100*seen >= 99*all {
			recent.P99 = middle
		}
	}
	return recent
}
