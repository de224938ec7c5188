package session

import (
	"testing"
	"time"

	"github.com/walle-log/walle/internal/gather"
	"github.com/walle-log/walle/replication"
)

// A batch would wait in vain for a session whose pause was reported too short.
func TestCadence(t *testing.T) {
	const took, unanswered = 10, -1
	type step struct {
		stream   replication.StreamID
		interval time.Duration // since the previous append
		took     time.Duration
	}
	for _, tc := range []struct {
		name  string
		steps []step // after a first append to stream 1
		want  gather.Pause
	}{
		{"one pause", []step{{1, 12, took}}, 0},
		{"two pauses", []step{{1, 12, took}, {1, 13, took}}, 3},
		{"no time between them", []step{{1, 10, took}, {1, 10, took}}, 1},
		{"a short pause after a long one", []step{{1, 510, took}, {1, 12, took}}, 500},
		{"a long pause is forgotten", []step{{1, 510, took}, {1, 12, took}, {1, 12, took}}, 2},
		{"another stream", []step{{1, 12, took}, {2, 12, took}}, 0},
		{"a pipeline", []step{{1, 12, unanswered}, {1, 12, took}}, 0},
		{"a pipeline with earlier answers", []step{{1, 2, took}, {1, 2, took}}, 0},
		{"the first append after a pipeline", []step{{1, 2, took}, {1, 12, took}}, 0},
	} {
		var c cadence
		var got gather.Pause
		at := time.Unix(1e9, 0)
		for _, s := range append([]step{{1, 0, took}}, tc.steps...) {
			at = at.Add(s.interval)
			got = c.next(s.stream, at)
			if s.took != unanswered {
				c.answered(s.took)
			}
		}
		if got != tc.want {
			t.Errorf("%s: the pause is %d, want %d", tc.name, got, tc.want)
		}
	}
}
