package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/sequencer"
)

// TestEarlyAnswers: a dry run waits for the appends of its own keys, and not for those of others (S13).
func TestEarlyAnswers(t *testing.T) {
	const trip = 20 * time.Millisecond
	withShared(t, trip, func(s *sharing) {
		s.elapse(2 * time.Second) // the cluster reaches its version
		for _, node := range []int{0, 3} {
			start := func(key int, dry bool) <-chan sequencer.Result {
				req := s.next(key)
				req.DryRun, req.Early = dry, true
				return s.start(s.nodes[node].process.shared().NewSession(), req)
			}
			version := s.must(<-start(1, false)).Versions[0]
			appended, sameKey, otherKey, newKey := start(1, false), start(1, true), start(0, true), start(2, true)
			got := slices.Concat(s.must(<-otherKey).Versions, s.must(<-newKey).Versions)
			s.elapse(trip / 2)
			if len(appended)+len(sameKey) > 0 {
				s.Errorf("node %d: %d appends and %d dry runs of their key end with the others", node, len(appended), len(sameKey))
			}
			got = slices.Concat(got, s.must(<-appended).Versions, s.must(<-sameKey).Versions)
			if want := []int64{2, 1, version + 1, version + 2}; !slices.Equal(got, want) {
				s.Errorf("node %d: versions %v, want %v", node, got, want)
			}
		}
	})
}
