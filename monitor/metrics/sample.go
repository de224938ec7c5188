package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Sample is what a node has done in an interval. Nodes exchange it as JSON, so its fields must not be renamed.
type Sample struct {
	At     time.Time // the end of the interval
	Length time.Duration

	Appends, Failed, Entries, Bytes, Read, Errors uint64
	Append, Sync                                  Latency

	// Rejected is the part of Failed with the outcome AppendRejected.
	Rejected *uint64

	// The following values are measured at the end of the interval.
	Sessions, Writers, Tails int64
	DiskBytes, FreeBytes     uint64
}

// Latency has two quantiles of a histogram. They are 0 if nothing was measured.
type Latency struct{ P50, P99 time.Duration }

// Reading is the state of the Meters at one moment.
type Reading struct {
	totals       Sample
	append, sync counts
}

// Reading reads the meters.
func (m *Meters) Reading() Reading {
	r := Reading{append: countsOf(m.appendTime), sync: countsOf(m.syncTime), totals: Sample{
		At: time.Now(), Appends: m.appends[appendCommitted].Load(), Entries: m.entries.Load(), Bytes: m.bytes.Load(),
		Read: m.read.Load(), Errors: m.fails.Load(), Rejected: new(m.appends[AppendRejected].Load()),
		Sessions: m.Sessions.Load(), Writers: m.Writers.Load(), Tails: m.Tails.Load(),
	}}
	for outcome := appendCommitted + 1; int(outcome) < len(m.appends); outcome++ {
		if outcome != AppendRejected {
			r.totals.Failed += m.appends[outcome].Load()
		}
	}
	r.totals.Failed += *r.totals.Rejected // Rejected is read only once, so that it never exceeds Failed
	return r
}

// Since returns what has happened between an earlier reading and r. It leaves the disk's size and space to the caller.
func (r Reading) Since(earlier Reading) Sample {
	s, before := r.totals, earlier.totals
	s.Length = s.At.Sub(before.At)
	s.Appends -= before.Appends
	s.Failed -= before.Failed
	s.Rejected = new(*s.Rejected - *before.Rejected)
	s.Entries -= before.Entries
	s.Bytes -= before.Bytes
	s.Read -= before.Read
	s.Errors -= before.Errors
	s.Append, s.Sync = r.append.since(earlier.append).latency(), r.sync.since(earlier.sync).latency()
	return s
}

// counts has the cumulative number of measurements for each of buckets, followed by the total.
type counts []uint64

func countsOf(h prometheus.Histogram) (c counts) {
	var state dto.Metric
	_ = h.Write(&state) // a histogram never fails
	for _, b := range state.GetHistogram().GetBucket() {
		c = append(c, b.GetCumulativeCount())
	}
	return append(c, state.GetHistogram().GetSampleCount())
}

func (c counts) since(earlier counts) counts {
	difference := make(counts, len(c))
	for i := range c {
		difference[i] = c[i] - earlier[i]
	}
	return difference
}

func (c counts) latency() Latency { return Latency{P50: c.quantile(0.5), P99: c.quantile(0.99)} }

// quantile interpolates within a bucket, as histogram_quantile does in Prometheus.
func (c counts) quantile(q float64) time.Duration {
	rank := q * float64(c[len(c)-1])
	if rank == 0 {
		return 0
	}
	var seconds, below float64
	for i, bound := range buckets {
		upTo := float64(c[i])
		if upTo >= rank {
			seconds += (bound - seconds) * (rank - below) / (upTo - below)
			break
		}
		seconds, below = bound, upTo
	}
	return time.Duration(seconds * float64(time.Second))
}
