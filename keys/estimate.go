package keys

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
)

// estimateTime is how long an estimate waits for a member. A wrong estimate only makes a query slower.
const estimateTime = time.Second

// Estimate returns about how many candidates a request's Filter has, without reading them. It plans the first part of
// the look-up, and assumes that the other parts are similar. If no index helps, all entries count as candidates.
func (x *Index) Estimate(ctx context.Context, req Request, bounds engine.Bounds) int64 {
	s := x.readWithin(req, bounds)
	defer s.Close()
	if s.rest.empty() {
		return 0
	}
	s.most = searchBatches * x.cfg.Batch
	_, hosted := x.cfg.Engine.Progress(req.Stream)
	if lacks := s.sift(ctx, req.Filter); lacks || !hosted {
		s.askForRuns(ctx)
	}
	found := len(s.received) + runs(s.runs).entries()
	return int64(float64(found) * float64(s.rest.len()) / float64(max(s.order.upTo(s.rest, s.planned).len(), 1)))
}

// askForRuns asks a member to plan the first part of the look-up. If the member answers, its plan replaces the local
// one.
func (s *scanner) askForRuns(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, estimateTime)
	defer cancel()
	q := filterQuestion{Stream: s.req.Stream, From: s.rest.low, To: s.rest.high, Descending: s.req.Descending,
		Most: s.most, Filter: *s.req.Filter, OnlyRuns: true}
	turn.Of(ctx).Pause()
	answer, err := s.index.cfg.Engine.CallMember(ctx, s.req.Stream, s.req.Config, filterCall.Prepare(q))
	if err == nil && s.receive(answer) == nil && s.received != nil {
		s.runs = nil
	}
}
