package keys

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys/fanout"
	"github.com/walle-log/walle/replication"
)

// A look-up that follows its stream goes through the three phases below. It returns to the second phase whenever its
// subscription ends.
//
//	entries   ............ commit at the start ............ Subscription.First ............
//	          <- index and scan ->             <- scan ->                      <- candidates from package fanout ->

// following is the state of a look-up beyond the entries that were committed when it began.
type following struct {
	subscription *fanout.Subscription // nil if the look-up has no subscription
	// dismissed says that a subscription has ended. The follower reads the next entry by itself before it subscribes
	// again, because the shared reader may have failed at that entry, and the next reader would too.
	dismissed bool
}

func (f *following) unsubscribe() {
	if f.subscription != nil {
		f.subscription.Close()
		f.subscription = nil
	}
}

// follow begins the look-up's next part (see scanner) among the new entries. It closes the look-up once the request's
// last entry has been passed.
func (s *scanner) follow(ctx context.Context) error {
	wanted := span{s.rest.low, cmp.Or(s.req.To, math.MaxInt64)}
	switch {
	case wanted.empty():
		return s.Close()
	case s.req.Filter != nil:
		s.picker.Rest()
		s.readNew(wanted)
	case s.dismissed:
		s.dismissed = false
		s.readNew(s.order.head(wanted, 1))
	case s.subscription == nil:
		s.subscription = s.index.subscribe(&s.req, s.commit)
	case wanted.low < s.subscription.First():
		s.readNew(s.order.upTo(wanted, s.subscription.First()-1))
	default:
		return s.awaitCandidates(ctx, wanted)
	}
	return nil
}

// readNew starts a scan of entries that may not be committed yet. The scan waits for them.
func (s *scanner) readNew(run span) {
	req := engine.ReadRequest{Stream: s.req.Stream, Config: s.req.Config, From: run.low, To: run.high, Follow: true,
		Memory: s.req.Memory, Pin: s.req.Pin}
	s.reading = s.index.cfg.Engine.ReadWithin(req, engine.Bounds{})
}

// awaitCandidates takes the next part from the subscription.
func (s *scanner) awaitCandidates(ctx context.Context, wanted span) error {
	s.picker.Rest()
	turn.Of(ctx).Rest()
	news, ok := s.subscription.Next(ctx)
	if !ok {
		return s.cancelled(ctx)
	}
	s.candidates = slices.DeleteFunc(news.IDs, func(id replication.EntryID) bool { return !wanted.has(id) })
	s.planned = news.Passed
	if news.Ended {
		s.unsubscribe()
		s.dismissed = true
	}
	return nil
}

// subscribe subscribes to the keys of req. commit is an entry that is known to be committed. A new reader begins at the
// end of the stream, however far behind its first follower is, so that later followers do not have to wait until the
// first one has caught up.
func (x *Index) subscribe(req *Request, commit replication.EntryID) *fanout.Subscription {
	e := x.cfg.Engine
	open := func() engine.Scanner {
		known, _ := e.Known(req.Stream)
		known.Commit = max(known.Commit, commit)
		return e.ReadWithin(engine.ReadRequest{Stream: req.Stream, Config: req.Config, From: known.Commit + 1, Follow: true}, known)
	}
	topic := fanout.Topic{Stream: req.Stream, Column: req.Column, Config: e.Moved(req.Stream)}
	return x.followers.Subscribe(fanout.Request{Topic: topic, Keys: req.Keys, Last: req.To, Queue: x.cfg.Batch, Open: open})
}
