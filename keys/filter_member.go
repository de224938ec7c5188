package keys

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// filterQuestion is a request of rpc.IndexLookUp, as JSON. The member returns scattered candidates themselves, as for
// rpc.Keys. For long runs and evicted entries it returns only their ids, because the node that asks reads those faster
// by itself:
//
//	answer   | 0 8 | the last entry that it has passed 8 | first 8 | last 8 | first 8 …
//
// A member that lacks an index with the filter's fingerprint names all entries.
type filterQuestion struct {
	Stream       replication.StreamID
	From, To     replication.EntryID
	Descending   bool
	Most, Stride int // as in filtering
	Filter       Filter
	// OnlyRuns asks the member to name all candidates.
	OnlyRuns bool `json:",omitempty"`
}

func (s *scanner) askFiltered(ctx context.Context, f Filter) {
	q := filterQuestion{s.req.Stream, s.rest.low, s.rest.high, s.req.Descending, s.most, s.stride, f, false}
	body, _ := json.Marshal(q) // it has only numbers
	s.startCall(ctx, rpc.IndexLookUp, body)
}

// serveFiltered answers rpc.IndexLookUp.
func (x *Index) serveFiltered(ctx context.Context, body []byte) ([]byte, error) {
	var q filterQuestion
	if json.Unmarshal(body, &q) != nil || q.From == 0 || q.From > q.To || q.Most < 1 {
		return nil, errMalformed
	}
	limited, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if err := x.awaitCommit(limited, q.Stream, q.To); err != nil {
		return nil, err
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
	words := []replication.EntryID{0, s.planned}
	for _, run := range s.runs {
		words = append(words, run.low, run.high)
	}
	return rpc.Encode(words...), nil
}

func (s *scanner) receiveRuns(answer []byte) error {
	if len(answer) == 0 || len(answer)%16 != 0 {
		return errMalformed
	}
	words := rpc.Decode[replication.EntryID](answer)
	passed, list := words[1], []span(nil)
	left, ok := s.order.upTo(s.rest, passed), s.rest.has(passed)
	for ends := range slices.Chunk(words[2:], 2) {
		run := span{ends[0], ends[1]}
		ok = ok && !run.empty() && run.within(left) == run
		left, list = s.order.after(left, s.order.end(run)), append(list, run)
	}
	if !ok {
		return errMalformed
	}
	s.planned, s.runs = passed, list
	return nil
}
