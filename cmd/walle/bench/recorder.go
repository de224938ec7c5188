package bench

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// An op is an operation that has begun. Its start is measured from the creation of the recorder.
type op struct {
	start   time.Duration // when the operation was due; the constant unmeasured if its latency has no meaning
	entries int
	bytes   int
}

// unmeasured is the start of an operation that is only counted.
const unmeasured = time.Duration(-1)

// recorder collects latencies and counts. Any goroutine may use it.
type recorder struct {
	base time.Time

	mu       sync.Mutex // guards what follows
	left     int64      // operations that may still begin; negative if there is no limit
	began    time.Duration
	ended    time.Duration // 0 until the measurement ends
	total    tally
	second   tally // since the last tick, or since the beginning
	ticked   time.Duration
	previous []interval
	slowest  slowest
	noted    string  // an additional remark
	offered  float64 // rate of an open loop, in operations a second; else 0
}

// tally holds what was recorded in a period.
type tally struct {
	ops, entries, bytes int64
	errors              map[string]int64 // by SQLSTATE
	latency             *hdrhistogram.Histogram
}

// latencyMost is the highest latency that is recorded. A longer one is reduced to it.
const latencyMost = time.Hour

func newTally() tally {
	return tally{errors: map[string]int64{}, latency: hdrhistogram.New(1, int64(latencyMost), 3)}
}

func (t *tally) reset() {
	t.ops, t.entries, t.bytes = 0, 0, 0
	clear(t.errors)
	t.latency.Reset()
}

func (t *tally) add(o op) {
	t.ops++
	t.entries += int64(o.entries)
	t.bytes += int64(o.bytes)
}

func (t *tally) took(end time.Duration, o op) {
	if o.start != unmeasured {
		_ = t.latency.RecordValue(int64(min(max(end-o.start, 1), latencyMost))) // cannot fail: the value is in range
	}
}

func (t *tally) failures() (n int64) {
	for _, c := range t.errors {
		n += c
	}
	return n
}

// interval holds the results of about a second of a load.
type interval struct {
	From   float64 `json:"from_s"`
	To     float64 `json:"to_s"`
	Rate   float64 `json:"rate"` // entries a second
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
	Max    float64 `json:"max_ms"`
	Errors int64   `json:"errors,omitempty"`
	Memory []int64 `json:"resident_bytes,omitempty"` // of the nodes
}

// newRecorder returns a recorder that allows count operations; 0 means no limit.
func newRecorder(count int64) *recorder {
	if count == 0 {
		count = -1
	}
	return &recorder{base: time.Now(), left: count, total: newTally(), second: newTally()}
}

func (r *recorder) now() time.Duration { return time.Since(r.base) }

// take reserves operations, and returns how many may begin. The parameter most limits their number.
func (r *recorder) take(most int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left < 0 {
		return most
	}
	n := int(min(r.left, int64(most)))
	r.left -= int64(n)
	return n
}

// giveBack releases operations that were reserved and did not begin.
func (r *recorder) giveBack(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left >= 0 {
		r.left += int64(n)
	}
}

// record records operations that have ended.
func (r *recorder) record(end time.Duration, ops ...op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range ops {
		r.second.add(o)
		r.second.took(end, o)
		// An operation that ends after the measurement does not count for the throughput.
		// Its latency counts, or the slowest operations would be missing.
		r.total.took(end, o)
		r.slowest.add(span{o.start, end})
		if r.ended == 0 {
			r.total.add(o)
		}
	}
}

// late records the latency so far of an operation that has not ended. The operation is left out of all other
// statistics.
func (r *recorder) late(end time.Duration, o op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.second.took(end, o)
	r.total.took(end, o)
	r.slowest.add(span{o.start, end})
}

// entries returns how many entries have been measured so far.
func (r *recorder) entries() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.total.entries
}

// over returns the end of the measurement, or the current time if it goes on.
func (r *recorder) over() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended != 0 {
		return r.ended
	}
	return r.now()
}

// offer records the rate of an open loop.
func (r *recorder) offer(rate float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.offered = rate
}

// fail records a failed operation by its SQLSTATE.
func (r *recorder) fail(code string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total.errors[code]++
	r.second.errors[code]++
}

// note adds a remark about a load.
func (r *recorder) note(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noted = strings.TrimPrefix(r.noted+"; "+fmt.Sprintf(format, args...), "; ")
}

// begin discards the results of the warm-up. Operations that end from now on are measured.
func (r *recorder) begin(now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total.reset()
	r.second.reset()
	r.began, r.ticked, r.previous, r.slowest.spans = now, now, nil, nil
}

// end sets the end of the throughput measurement.
func (r *recorder) end(now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = now
}

// tick ends an interval and returns it.
func (r *recorder) tick(now time.Duration, memory []int64) interval {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.second
	i := interval{
		From: (r.ticked - r.began).Seconds(), To: (now - r.began).Seconds(),
		Rate: float64(s.entries) / max((now-r.ticked).Seconds(), 1e-9),
		P50:  milliseconds(s.latency.ValueAtQuantile(50)), P99: milliseconds(s.latency.ValueAtQuantile(99)),
		Max: milliseconds(s.latency.Max()), Errors: s.failures(), Memory: memory,
	}
	r.previous = append(r.previous, i)
	r.ticked = now
	s.reset()
	return i
}

// firstAndLast returns the mean rates at the start and at the end of the run so far. Each mean covers period, or a
// third of the run if that is shorter.
func (r *recorder) firstAndLast(period time.Duration) (seconds int, first, last float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seconds = min(int(period/time.Second), len(r.previous)/3)
	for i := range seconds {
		first += r.previous[i].Rate / float64(seconds)
		last += r.previous[len(r.previous)-1-i].Rate / float64(seconds)
	}
	return seconds, first, last
}

func milliseconds(nanos int64) float64 { return float64(nanos) / float64(time.Millisecond) }

// measured holds the results of a load.
type measured struct {
	Offered    float64          `json:"offered_rate,omitempty"` // rate of an open loop
	Seconds    float64          `json:"seconds"`
	Operations int64            `json:"operations"`
	Entries    int64            `json:"entries"`
	Bytes      int64            `json:"bytes"`
	Errors     map[string]int64 `json:"errors,omitempty"` // by SQLSTATE
	Latency    *latency         `json:"latency_ms,omitempty"`
	Curve      []point          `json:"latency_curve,omitempty"`
	Series     []interval       `json:"series,omitempty"`
	Slowest    []slowOp         `json:"slowest,omitempty"`
	Note       string           `json:"note,omitempty"`
}

// point is a point of the latency distribution.
type point struct {
	Percentile float64 `json:"percentile"`
	Latency    float64 `json:"ms"`
}

// latency holds statistics of latencies, in milliseconds.
type latency struct {
	Mean  float64 `json:"mean"`
	P25   float64 `json:"p25"`
	P50   float64 `json:"p50"`
	P75   float64 `json:"p75"`
	P90   float64 `json:"p90"`
	P99   float64 `json:"p99"`
	P999  float64 `json:"p99_9"`
	P9999 float64 `json:"p99_99"`
	Max   float64 `json:"max"`
}

func latencyOf(h *hdrhistogram.Histogram) *latency {
	at := func(percentile float64) float64 { return milliseconds(h.ValueAtQuantile(percentile)) }
	return &latency{h.Mean() / float64(time.Millisecond), at(25), at(50), at(75), at(90), at(99), at(99.9), at(99.99), milliseconds(h.Max())}
}

// result returns the results. Nothing may be recorded afterwards.
func (r *recorder) result() measured {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := measured{
		Seconds: (r.ended - r.began).Seconds(), Operations: r.total.ops, Entries: r.total.entries, Bytes: r.total.bytes,
		Errors: maps.Clone(r.total.errors), Series: r.previous, Note: r.noted, Offered: r.offered,
		Slowest: r.slowest.list(r.base),
	}
	h := r.total.latency
	if h.TotalCount() == 0 {
		return m
	}
	m.Latency = latencyOf(h)
	for _, b := range h.CumulativeDistributionWithTicks(5) {
		m.Curve = append(m.Curve, point{b.Quantile, milliseconds(b.ValueAt)})
	}
	return m
}

func (m *measured) rate() float64 { return float64(m.Entries) / max(m.Seconds, 1e-9) }
