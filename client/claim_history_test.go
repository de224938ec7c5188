package client

import (
	"testing"
	"time"
)

// TestShowsFirstLeader fails if a history that may lack an earlier leader counts as complete, or if that of a new stream
// does not.
func TestShowsFirstLeader(t *testing.T) {
	for _, c := range []struct {
		name    string
		history claimHistory
		want    bool
	}{
		{"a repeated claim", claimHistory{periods: 1, firstTerm: 1, delay: time.Hour}, true},
		{"a race for a new stream", claimHistory{periods: 1, firstTerm: 3, hasService: true, delay: time.Second}, true},
		{"a second leader", claimHistory{periods: 2, firstTerm: 1, hasService: true}, false},
		{"a stream of 0.11", claimHistory{periods: 1, firstTerm: 2}, false},
		{"a stream of 0.11 that was declared later", claimHistory{periods: 1, firstTerm: 2, hasService: true, delay: time.Hour}, false},
		{"a restored stream", claimHistory{periods: 1, firstTerm: 5 << 32, hasService: true}, false},
		{"no history", claimHistory{hasService: true}, false},
	} {
		if got := c.history.showsFirstLeader(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
