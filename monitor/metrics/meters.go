// Package metrics counts and times the work of a node's sessions and disk, for Prometheus (Meters) and for
// walle.metrics (History). Package server adds the metrics that only need to be read at a scrape.
//
// Recording an append takes a few atomic additions: no lock, no allocation and no look-up by label. No label names
// a stream, a role or a writer, so the number of series does not depend on what clients do.
//
// To test it: go test ./monitor/metrics
package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/walle-log/walle/engine"
)

// Meters are the counters and histograms of one node. Any goroutine may use them.
type Meters struct {
	Registry *prometheus.Registry

	Sessions atomic.Int64
	Writers  atomic.Int64 // claims that sessions hold; ClaimEnded lowers it
	Tails    atomic.Int64 // scans that follow a stream

	appends                     [len(appendOutcomes)]atomic.Uint64
	entries, bytes, read, fails atomic.Uint64
	readInParallel              atomic.Uint64
	waiting                     atomic.Int64

	appendTime, syncTime, renewTime prometheus.Histogram
	statementTime                   [len(statementKinds)]prometheus.Observer
	claims, ends, losses            *prometheus.CounterVec
	errors, refusals                *prometheus.CounterVec
}

// buckets are the bounds of all histograms. They double from 125 µs to 16 s, which is above the default
// append_timeout.
var buckets = prometheus.ExponentialBuckets(0.000125, 2, 18)

// New returns meters at zero. Every expected series exists from the start, because otherwise Prometheus's increase()
// would miss the first event of the series.
func New() *Meters {
	m := &Meters{Registry: prometheus.NewRegistry()}
	m.registerHistograms()
	m.registerCounters()
	m.Registry.MustRegister(Collector(m.collect))
	return m
}

func (m *Meters) registerHistograms() {
	factory := promauto.With(m.Registry)
	options := func(name, help string) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}
	}
	m.appendTime = factory.NewHistogram(options("walle_append_duration_seconds",
		"Time from the start of an append by a session of this node until it is committed."))
	m.syncTime = factory.NewHistogram(options("walle_fsync_duration_seconds",
		"Time from the write of a batch until it is durable on this node's disk."))
	m.renewTime = factory.NewHistogram(options("walle_renew_duration_seconds",
		"Time until a majority has granted a RENEW."))
	statements := factory.NewHistogramVec(options("walle_statement_duration_seconds",
		"Time that statements run, except those that follow a stream."), []string{"kind"})
	for kind, name := range statementKinds {
		m.statementTime[kind] = statements.WithLabelValues(name)
	}
}

func (m *Meters) registerCounters() {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return promauto.With(m.Registry).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m.claims = counter("walle_claims_total", "Claims that sessions have attempted.", "mode", "outcome")
	for _, mode := range []engine.Mode{engine.Wait, engine.NoWait, engine.Force} {
		for _, outcome := range claimOutcomes {
			m.claims.WithLabelValues(mode.String(), string(outcome))
		}
	}
	m.ends = counter("walle_claims_ended_total", "Claims of sessions that have ended.", "reason")
	for _, reason := range claimEnds {
		m.ends.WithLabelValues(string(reason))
	}
	m.losses = counter("walle_claims_lost_total", "Claims that sessions have lost without releasing them.", "cause")
	for _, cause := range claimLosses {
		m.losses.WithLabelValues(string(cause))
	}
	m.errors = counter("walle_errors_total", "Errors sent to sessions, by SQLSTATE class, without cancellations.", "class")
	for _, class := range errorClasses {
		m.errors.WithLabelValues(class)
	}
	m.refusals = counter("walle_sessions_refused_total", "Logins that this node has refused.", "reason")
	for _, reason := range refusals {
		m.refusals.WithLabelValues(string(reason))
	}
}

func (m *Meters) collect(out Scrape) {
	for outcome, name := range appendOutcomes {
		out.Counter("walle_appends_total", "Appends by sessions of this node, without cancellations.",
			float64(m.appends[outcome].Load()), "outcome", name)
	}
	out.Counter("walle_appended_entries_total", "Entries in committed appends.", float64(m.entries.Load()))
	out.Counter("walle_appended_bytes_total", "Bytes of data in committed appends.", float64(m.bytes.Load()))
	out.Counter("walle_read_bytes_total", "Bytes of data in the entries that sessions have read.", float64(m.read.Load()))
	out.Counter("walle_parallel_read_bytes_total", "The part of walle_read_bytes_total that scans have read in parallel.",
		float64(m.readInParallel.Load()))
	out.Gauge("walle_writers", "Claims that sessions of this node hold.", float64(m.Writers.Load()))
	out.Gauge("walle_claims_waiting", "Claims that sessions of this node are waiting for.", float64(m.waiting.Load()))
	out.Gauge("walle_followers", "Reads that follow a stream.", float64(m.Tails.Load()))
}

// Appended records a committed append.
func (m *Meters) Appended(entries, bytes int, took time.Duration) {
	m.appends[appendCommitted].Add(1)
	m.entries.Add(uint64(entries))
	m.bytes.Add(uint64(bytes))
	m.appendTime.Observe(took.Seconds())
}

// AppendFailed records an append that is not known to be committed.
func (m *Meters) AppendFailed(outcome AppendOutcome) { m.appends[outcome].Add(1) }

// Read records the data of entries that a session has read.
func (m *Meters) Read(bytes int) { m.read.Add(uint64(bytes)) }

// ReadInParallel records how many of the bytes that Read counts were read by a parallel scan.
func (m *Meters) ReadInParallel(bytes int) { m.readInParallel.Add(uint64(bytes)) }

// Synced records a sync of the disk.
func (m *Meters) Synced(took time.Duration) { m.syncTime.Observe(took.Seconds()) }

// Renewed records a renewal that a client has asked for.
func (m *Meters) Renewed(took time.Duration) { m.renewTime.Observe(took.Seconds()) }

// Ran records a statement.
func (m *Meters) Ran(kind StatementKind, took time.Duration) {
	m.statementTime[kind].Observe(took.Seconds())
}

// ClaimBegun records that a session waits for a claim. The caller must call the returned function once, with the
// outcome.
func (m *Meters) ClaimBegun(mode engine.Mode) (decided func(ClaimOutcome)) {
	m.waiting.Add(1)
	return func(outcome ClaimOutcome) {
		m.waiting.Add(-1)
		m.claims.WithLabelValues(mode.String(), string(outcome)).Inc()
	}
}

// ClaimEnded records the end of a claim that Writers counts.
func (m *Meters) ClaimEnded(reason ClaimEnd) {
	m.Writers.Add(-1)
	m.ends.WithLabelValues(string(reason)).Inc()
}

// ClaimLost records why a session has lost a claim that it did not release.
func (m *Meters) ClaimLost(cause ClaimLoss) { m.losses.WithLabelValues(string(cause)).Inc() }

// Failed records an error that is sent to a client.
func (m *Meters) Failed(sqlstate string) {
	m.fails.Add(1)
	m.errors.WithLabelValues(sqlstate[:min(2, len(sqlstate))]).Inc()
}

// Refused records a login that has failed.
func (m *Meters) Refused(reason Refusal) { m.refusals.WithLabelValues(string(reason)).Inc() }
