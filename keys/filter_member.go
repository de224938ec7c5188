package keys

import (
	"context"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// filterCall asks a member for the next candidates of a filter. The member returns the entries of scattered
// candidates, as for lookUpCall. For long runs and evicted entries it returns only the runs, because the node that
// asks reads those faster by itself. A member that lacks an index with the filter's fingerprint returns all entries
// as candidates.
var filterCall = rpc.Declare[filterQuestion, memberPart]("index/read", rpc.JSON, codePartWithRuns)

func codePartWithRuns(c *rpc.Coder, p *memberPart) {
	codePart(c, p)
	if p.Candidates {
		rpc.List(codeSpan)(c, &p.Runs)
	}
}

func codeSpan(c *rpc.Coder, s *span) {
	rpc.Word(c, &s.low)
	rpc.Word(c, &s.high)
}

type filterQuestion struct {
	Stream       replication.StreamID
	From, To     replication.EntryID
	Descending   bool
	Most, Stride int // as in filtering
	Filter       Filter
	// OnlyRuns asks the member to return all candidates as runs, and no entries.
	OnlyRuns bool `json:",omitempty"`
}

func (s *scanner) askFiltered(ctx context.Context, f Filter) {
	q := filterQuestion{s.req.Stream, s.rest.low, s.rest.high, s.req.Descending, s.most, s.stride, f, false}
	s.startCall(ctx, filterCall.Prepare(q))
}

// serveFiltered answers filterCall.
func (x *Index) serveFiltered(ctx context.Context, q filterQuestion) (memberPart, error) {
	if q.From == 0 || q.From > q.To || q.Most < 1 {
		return memberPart{}, errMalformed
	}
	limited, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if err := x.awaitCommit(limited, q.Stream, q.To); err != nil {
		return memberPart{}, err
	}
	read := engine.ReadRequest{Stream: q.Stream, From: q.From, Descending: q.Descending,
		Pin: x.cfg.Engine.Pins.ForPeer(q.Stream, q.From, q.To)}
	s := x.newScanner(Request{ReadRequest: read, Filter: &q.Filter}, span{q.From, q.To})
	defer s.Close()
	s.alone, s.most, s.stride, s.evicted = true, q.Most, q.Stride, x.lastEvicted(q.Stream)
	s.sift(ctx, &q.Filter)

	isSent := func(run span) bool { return !q.OnlyRuns && run.low > s.evicted && run.len() <= x.cfg.Batch }
	if n := slices.IndexFunc(s.runs, func(run span) bool { return isSent(run) != isSent(s.runs[0]) }); n > 0 {
		s.keepRuns(n)
	}
	if len(s.runs) > 0 && isSent(s.runs[0]) && limited.Err() == nil {
		s.rest = s.order.upTo(s.rest, s.planned)
		return s.answerEntries(limited)
	}
	return memberPart{Passed: s.planned, Candidates: true, Runs: slices.Clone(s.runs)}, nil
}

func (s *scanner) receiveRuns(passed replication.EntryID, list []span) error {
	left, ok := s.order.upTo(s.rest, passed), s.rest.has(passed)
	for _, run := range list {
		ok = ok && !run.empty() && run.within(left) == run
		left = s.order.after(left, s.order.end(run))
	}
	if !ok {
		return errMalformed
	}
	s.planned, s.runs = passed, list
	return nil
}
