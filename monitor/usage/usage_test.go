package usage

import (
	"fmt"
	"testing"
	"time"
)

type form uint64

func (f form) Fingerprint() uint64 { return uint64(f) }
func (f form) Normalized() string  { return fmt.Sprint(uint64(f)) }

// The figures must be those of PostgreSQL, and a known statement must cost no allocation.
func TestRecord(t *testing.T) {
	l := NewLedger()
	r := l.Role(1)
	for _, ms := range []time.Duration{4, 2, 4, 4, 9, 5, 7, 5} {
		r.Record(form(1), Cost{Time: ms * time.Millisecond, Rows: 3})
	}
	s := l.Statements()[0]
	got := fmt.Sprint(s.Calls, s.Rows, s.Time, s.Min, s.Max, s.Deviation().Round(time.Microsecond))
	if want := "8 24 40ms 2ms 9ms 2ms"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if n := testing.AllocsPerRun(100, func() { r.Record(form(1), Cost{}) }); n > 0 {
		t.Errorf("a call takes %v allocations", n)
	}
}

// A flood of different statements must displace neither those of another role, nor the role's own slow one.
func TestEviction(t *testing.T) {
	l := NewLedger()
	l.Role(1).Record(form(1), Cost{Time: time.Microsecond})
	l.Role(2).Record(form(1), Cost{Time: time.Second})
	for i := range form(4 * maxStatements) {
		l.Role(2).Record(2+i, Cost{Time: time.Millisecond})
	}
	all := l.Statements()
	if len(all) > maxStatements || all[0].Time != time.Second || all[len(all)-1].Role != 1 || l.Info().Evictions == 0 {
		t.Errorf("%d statements, from %+v to %+v; %+v", len(all), all[0], all[len(all)-1], l.Info())
	}
	l.Reset(2, 0)
	if all := l.Statements(); len(all) != 1 || l.kept.Load() != 1 {
		t.Errorf("after a reset of one role, %d statements are listed and %d counted", len(all), l.kept.Load())
	}
}
