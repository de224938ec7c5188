package metrics

import (
	"testing"
	"time"
)

// A sample must have only what happened in its interval, with quantiles in the right buckets.
func TestSample(t *testing.T) {
	m := New()
	m.Appended(1, 1, time.Minute)
	m.AppendFailed(AppendRejected)
	before := m.Reading()
	for range 98 {
		m.Appended(2, 10, 700*time.Microsecond)
	}
	m.Appended(2, 10, 100*time.Millisecond)
	m.Appended(2, 10, 100*time.Millisecond)
	m.AppendFailed(AppendUnknown)
	m.AppendFailed(AppendRejected)
	s := m.Reading().Since(before)
	if s.Appends != 100 || s.Entries != 200 || s.Bytes != 1000 || s.Failed != 2 || *s.Rejected != 1 ||
		s.Sync != (Latency{}) {
		t.Errorf("sample: %+v", s)
	}
	p50, p99 := s.Append.P50.Seconds(), s.Append.P99.Seconds()
	if p50 < 0.0005 || p50 > 0.001 || p99 < 0.064 || p99 > 0.128 {
		t.Errorf("latency: %+v", s.Append)
	}
	if slowest := before.append.quantile(0.5); slowest < 16*time.Second {
		t.Errorf("a time beyond all buckets counts as %v", slowest)
	}
}

func TestHistoryKeepsAnHour(t *testing.T) {
	var h History
	for i := range 2 * keptSamples {
		h.Add(Sample{Appends: uint64(i)})
	}
	if kept := h.own(); len(kept) != 720 || kept[0].Appends != 720 || kept[719].Appends != 1439 {
		t.Errorf("%d samples, from %+v", len(kept), kept[0])
	}
}

func recordAppend(m *Meters) {
	m.Ran(StatementInsert, time.Microsecond)
	m.Appended(1, 1024, time.Millisecond)
}

func TestAppendDoesNotAllocate(t *testing.T) {
	m := New()
	if n := testing.AllocsPerRun(100, func() { recordAppend(m) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// BenchmarkAppend measures all that is recorded for an INSERT, with its three readings of the clock.
func BenchmarkAppend(b *testing.B) {
	m, start := New(), time.Now()
	for b.Loop() {
		m.Ran(StatementInsert, time.Since(start))
		began := time.Since(start)
		m.Appended(1, 1024, time.Since(start)-began)
	}
}
