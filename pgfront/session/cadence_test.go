package session

import (
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// A session that waits for each answer, or fills one stream, would be slowed down if its appends were steady.
func TestCadence(t *testing.T) {
	for _, tc := range []struct {
		name              string
		stream            replication.StreamID
		pause             time.Duration
		pipelined, steady bool
	}{
		{"one at a time", 1, time.Millisecond, false, false},
		{"one at a time, to several streams", 2, time.Millisecond, false, false},
		{"a pipeline to one stream", 1, 0, true, false},
		{"a pipeline to several streams", 2, 0, true, true},
		{"a rare append", 1, time.Second, false, true},
	} {
		var c cadence
		at := time.Unix(1e9, 0)
		c.steady(1, at, false)
		if got := c.steady(tc.stream, at.Add(tc.pause), tc.pipelined); got != tc.steady {
			t.Errorf("%s: steady is %v", tc.name, got)
		}
	}
}
