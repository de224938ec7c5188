package engine

import (
	"context"

	"github.com/walle-log/walle/internal/turn"
)

// ConfirmDefinitions is CatchUp for a caller that has to be sure. It also asks members in other regions, and reports
// whether this node's catalog now has every acknowledged change of the streams.
func (s *Ends) ConfirmDefinitions(ctx context.Context, targets ...Target) bool {
	catalog := s.catalog()
	if !catalog.KnowsAskEnd() {
		return false
	}
	confirmed := true
	for _, q := range s.Ask(FreshAnywhere, targets...) {
		if q.poll == nil { // this node holds the lease, or is cut off
			confirmed = confirmed && q.level == Fresh
			continue
		}
		turn.Of(ctx).Pause()
		tally := q.nextTally(ctx)
		_, leased := tally.Lease()
		confirmed = confirmed && (leased || tally.IsMajority())
		for _, a := range tally.Answers {
			confirmed = confirmed && (a.Catalog <= catalog.Version() || a.Definition == catalog.Definition(q.target.Stream))
		}
	}
	return confirmed
}
