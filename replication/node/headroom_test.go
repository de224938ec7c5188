package node

import (
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// Background reads must yield to many appends on a full machine although no sync is slow, and otherwise run freely.
func TestHeadroom(t *testing.T) {
	for _, test := range []struct {
		name          string
		load          float64
		writes, bytes int // in each window
		later, want   time.Duration
	}{
		{"many appends", 0.9, 1000, 1 << 20, 0, time.Second / 32},
		{"spare processors", 0.4, 1000, 1 << 20, 0, 0},
		{"fewer appends", 0.9, 50, 1 << 10, 0, time.Second / 320},
		{"a trickle", 1, 1, 1 << 10, 0, 0},
		{"appends that a reader must outrun", 0.9, 1000, 10 << 20, 0, time.Second / 300},
		{"appends that have ended", 0.9, 1000, 1 << 20, time.Second, 0},
	} {
		h, now := headroom{load: func() float64 { return test.load }}, replication.Time(time.Hour)
		for range 2 {
			now = now.Add(headroomWindow)
			h.wrote(now, test.writes, test.bytes)
		}
		if got := h.pause(now.Add(test.later), 1<<20); got != test.want {
			t.Errorf("%s: a pause of %v after a MiB, want %v", test.name, got, test.want)
		}
	}
}
