package engine

import (
	"context"
	"fmt"

	"github.com/walle-log/walle/replication"
)

// confirmTrim returns once the trim that a search is about to show to its reader is durable on a majority. A node hears
// of a trim from any single replica, and cannot tell whether that trim has succeeded. So its first read after each trim
// completes the trim if necessary. Otherwise:
//
//  1. B and C are down. A trim reaches only A, and fails.
//  2. B returns. A read asks A and B, and shows the entries as trimmed.
//  3. A fails, and C returns. The entries are back.
func (q *Search) confirmTrim(ctx context.Context) error {
	first := min(q.first, q.localFirst) // the catalog has the trims of archived entries
	decided, err := q.ends.decideTrim(ctx, q.target, first)
	switch kind := KindOf(err); {
	case decided || kind == KindInvalid: // after a recovery, the search begins again
		return nil
	case err != nil && kind != KindUnknown:
		return err
	case q.wanted == Nearby:
		q.level = Recent
		return nil
	}
	return errUnconfirmedTrim(q.target.Stream, first, err)
}

// ConfirmTrim is for a caller that acts on a trim of which it has heard. It fails with KindNoQuorum unless the entries
// below first can never return.
func (s *Ends) ConfirmTrim(ctx context.Context, t Target, first replication.EntryID) error {
	e := s.engine
	if archive := e.Tiers.of(t.Stream); archive != nil && first <= archive.AsOfNow().Archived(t.Stream).First {
		return nil // the catalog has the trim
	}
	if _, err := s.decideTrim(ctx, t, first); !e.isTrimmedOnMajority(t.Stream, first) {
		return errUnconfirmedTrim(t.Stream, first, err)
	}
	return nil
}

func errUnconfirmedTrim(id replication.StreamID, first replication.EntryID, cause error) error {
	return &Error{Op: "read", Stream: id, Kind: KindNoQuorum, Err: cause,
		Detail: fmt.Sprintf("A replica is trimmed to entry %d, and no majority confirms that trim.", first)}
}

// decideTrim calls completeTrim, unless this node already knows that a majority has the trim.
func (s *Ends) decideTrim(ctx context.Context, t Target, first replication.EntryID) (decided bool, err error) {
	e := s.engine
	if e.isTrimmedOnMajority(t.Stream, first) {
		return true, nil
	}
	defer s.awaitFirstReader(ctx, t.Stream)()
	if e.isTrimmedOnMajority(t.Stream, first) {
		return true, nil
	}
	return e.completeTrim(ctx, t, first)
}

// awaitFirstReader waits while another read on this node is confirming a trim of the stream, since that usually
// confirms the caller's trim too. Sending many requests would not help: a replica keeps only a few until its write is
// done, and drops the others.
//
// If no other read is confirming, later reads wait for the caller until it calls the returned function. A read waits
// only once, so that the delays of failures do not add up.
func (s *Ends) awaitFirstReader(ctx context.Context, id replication.StreamID) (done func()) {
	own := make(chan struct{})
	if other, found := s.confirming.LoadOrStore(id, own); found {
		_ = await(ctx, other.(chan struct{})) // the caller's own question notices the end of ctx
		return func() {}
	}
	return func() {
		s.confirming.Delete(id)
		close(own)
	}
}

// completeTrim spreads a trim that this node has heard of to a majority. If none of the members that answer has the
// trim, the node forgets it instead.
//
// completeTrim deletes only entries that some replica, in an answer to this very call, reports as already deleted. The
// node's own knowledge is not enough. It may come from a replica that a recovery has left out, and the stream may have
// reused the trimmed ids for other entries since.
func (e *Engine) completeTrim(ctx context.Context, t Target, first replication.EntryID) (ok bool, err error) {
	req := TrimRequest{Stream: t.Stream, Config: t.Config, First: 1}
	if kept, err := e.trimOnce(ctx, req, false, e.Patience.ForWrite(e.cfg.QuestionTimeout)); err != nil || kept >= first {
		return err == nil, err // the usual case: a majority has the trim already
	}
	req.First = e.furthestTrim(ctx, t, false)
	if req.First < first {
		req.First = max(req.First, e.furthestTrim(ctx, t, true))
	}
	kept, err := e.trimMajority(ctx, req)
	if err != nil || kept < min(req.First, first) {
		return false, err
	}
	if kept < first {
		e.forgetTrim(t.Stream, first)
	}
	return true, nil
}

// furthestTrim returns the highest first entry among the answers of a majority. If the parameter all is true, it waits
// for every member that answers in time.
func (e *Engine) furthestTrim(ctx context.Context, t Target, all bool) replication.EntryID {
	first := replication.EntryID(1)
	for _, s := range e.statuses(ctx, t.Stream, e.newest(t.Stream, t.Config), all, e.Patience.question()) {
		first = max(first, s.First)
	}
	return first
}

func (e *Engine) isTrimmedOnMajority(id replication.StreamID, first replication.EntryID) bool {
	if first <= 1 {
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return first <= e.cache[id].trimmed
}

// rememberTrimmed is like the method remember, but for a first entry that is durable on a majority.
func (e *Engine) rememberTrimmed(id replication.StreamID, asked replication.Configuration, first replication.EntryID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if asked.Recovered >= e.moved[id].Recovered {
		c := e.cache[id]
		c.bounds.First, c.trimmed = max(c.bounds.First, first), max(c.trimmed, first)
		e.cache[id] = c
	}
}

// forgetTrim forgets a trim that has reached no majority, unless this node has heard of a later one meanwhile.
func (e *Engine) forgetTrim(id replication.StreamID, first replication.EntryID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c, ok := e.cache[id]; ok && c.bounds.First <= first {
		c.bounds.First, c.first = c.trimmed, min(c.first, c.trimmed)
		e.cache[id] = c
	}
}
