package engine

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/question"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// boundsCache is what this node has learned of a stream's bounds from its members.
//
// A replica that hears from its writer is usually some milliseconds behind it. In four cases it
// may be behind by any amount, and a read there would miss entries that were acknowledged,
// or even read, before:
//
//   - All nodes were down. The commit on disk is older than the one that was in memory, and
//     no writer is left to tell the new one.
//   - The writer's node died. Other nodes have its last entries, but did not hear that they
//     are committed.
//   - A claim and its appends went through nodes A and B while C was cut off, and the writer has gone since. No node
//     tells C about those entries.
//   - C's link or disk cannot keep up with the writer. So even a commit that is advancing on C may be far behind.
//
// So even a Recent read first asks a majority for their state (a question), as ReadPoint does. It asks after the node's
// start, after a link to another node came up or went down, and when the last question is older than freshFor.
//
// The read need not ask while a claim of this node has a valid lease. No other claim can have served since, and Bounds
// waits for everything that was acknowledged to this claim. A claim with a token gives no such guarantee, because a
// later claim with the same token does not wait for the lease.
//
// A read also asks after a trim. The news of a trim may overtake that of earlier appends, and those appends may hold a
// summary that replaces the trimmed entries. A read that saw only the trim would find neither.
//
// A replica on a full disk gets no new entries, and cannot follow a trim of entries that it lacks. On that node every
// read asks.
type boundsCache struct {
	bounds Bounds // the highest values that this node has heard of
	// trimmed is the highest first entry that is known to be durable on a majority: see Search.confirmTrim.
	trimmed replication.EntryID
	// complete is true if, at some moment since the node's start, bounds included everything
	// that had been acknowledged before that moment.
	complete bool
	// until is the time at which a read has to ask the members again. A read has to ask earlier if the channel links
	// is closed.
	until    replication.Time
	links    <-chan struct{} // closed once a link has changed
	renewing bool            // renew was started for this value of until
	// first is the stream's first entry, as this node knew it before it asked the last question that a majority
	// answered.
	first replication.EntryID
	// firstSince is when the field first got its value, and askedAt is when that last question was asked. Both are
	// wall-clock times in microseconds.
	firstSince, askedAt int64
	// unanswered is true if no majority has answered the last question.
	unanswered bool
	watched    bool             // see Ends.watchCutOff
	compareAt  replication.Time // see boundsQuestion.compare
	askBothAt  replication.Time // see boundsQuestion.headStart; 0 if no question was interrupted
}

func (c boundsCache) linksChanged() bool {
	select {
	case <-c.links:
		return true
	default:
		return false
	}
}

const (
	// freshFor is how long the answer of a majority stays fresh, counted from the question.
	freshFor = time.Second
	// renewWithin is the last part of freshFor. A read during that time starts a question in the background, so that
	// steady readers never wait for the members.
	renewWithin = freshFor / 3
	// retryAfter is how long to wait after no majority has answered, before members are
	// asked again. A change of links ends the wait.
	retryAfter = 5 * time.Second
	// maxAskInterval is the longest interval at which a waiting read asks the members.
	maxAskInterval = 30 * time.Second
	// refreshTimeout limits how long a read waits to learn what is committed. It is longer than
	// the default lease of a dead writer.
	refreshTimeout = 15 * time.Second
)

// remember records bounds that a member has reported, and returns the highest bounds known so far. One member may be
// behind another. Without this record, a read that asks the slower member would miss entries that ReadPoint or
// WaitCommit has already promised.
//
// It returns false, and records nothing, if the member was asked in a configuration from before a recovery.
func (e *Engine) remember(id replication.StreamID, asked replication.Configuration, b Bounds) (Bounds, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if asked.Recovered < e.moved[id].Recovered {
		return Bounds{}, false
	}
	c := e.cache[id]
	c.bounds.First = max(c.bounds.First, b.First)
	c.bounds.Commit = max(c.bounds.Commit, b.Commit)
	e.cache[id] = c
	return c.bounds, true
}

// refresh returns once this node knows what is committed. If no majority answers, refresh still succeeds provided
// that the node's knowledge was complete at some moment since its start.
func (e *Engine) refresh(ctx context.Context, id replication.StreamID, config replication.Configuration) error {
	complete, fresh := e.freshness(id, config)
	if fresh {
		return nil
	}
	_, _, err := e.askMajority(ctx, id, config, complete)
	return err
}

// askMajority is like refresh, but asks even if this node's knowledge is fresh. The parameter complete must be the
// first result of the method freshness. If a majority has answered, point is the result of ReadPoint.
func (e *Engine) askMajority(
	ctx context.Context, id replication.StreamID, config replication.Configuration, complete bool,
) (point replication.EntryID, answered bool, err error) {
	links, asked := e.cfg.Links(), e.cfg.Clock.Now()
	known, _ := e.Tiers.Local(id)
	limited, cancel := progress.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	point, err = e.ReadPoint(limited, id, config)
	if still, _ := e.freshness(id, config); !still { // a recovery has made this node forget what it knew
		complete = false
	}
	switch {
	case err == nil:
		e.markFresh(id, known.First, links, asked.Add(freshFor), true)
	case complete && KindOf(err) == KindNoQuorum:
		e.markFresh(id, 0, links, e.cfg.Clock.Now().Add(retryAfter), false)
	case limited.Err() != nil && ctx.Err() == nil:
		return 0, false, &Error{Op: "read", Stream: id, Kind: KindNoQuorum, Err: err,
			Detail: "It is not known yet whether the last entries were acknowledged. That is decided when the lease of their writer expires."}
	default:
		return 0, false, err
	}
	return point, err == nil, nil
}

// freshness reports whether this node's knowledge of a stream was complete at some moment
// since its start, and whether it is still fresh. It starts to renew knowledge that is about to expire.
func (e *Engine) freshness(id replication.StreamID, config replication.Configuration) (complete, fresh bool) {
	p, hosted := e.node.Progress(id)
	known, _ := e.Tiers.Local(id)
	alone := hosted && len(e.newest(id, config).Nodes()) == 1
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.cache[id]
	changed := c.linksChanged()
	if alone && c.complete && !changed { // a sole member stays fresh: no other node can know more
		return true, true
	}
	behind := hosted && p.Full() && !c.unanswered
	claim := e.claims[id]
	exclusive := claim != nil && claim.attempt.IsZero() && claim.Valid() > 0
	if exclusive && e.acked[id] != nil {
		// Forget clears acked, and then Bounds no longer waits for the claim's entries.
		if known.First > c.first {
			c.first, c.firstSince = known.First, e.cfg.Clock.Wall()
			e.cache[id] = c
		}
		return true, !behind
	}
	now := e.cfg.Clock.Now()
	trimmed := known.First > max(c.first, 1) && !c.unanswered
	fresh = c.complete && !changed && !behind && !trimmed && now < c.until
	if fresh && !c.renewing && c.until.Sub(now) <= renewWithin && e.closing.Err() == nil {
		c.renewing = true
		e.cache[id] = c
		until := c.until
		e.renewals.Go(func() { e.renew(id, config, until) })
	}
	return c.complete, fresh
}

// renew extends the freshness that expires at the given time, if a single question to the members is enough for that.
// Otherwise the first read after that time has to ask.
func (e *Engine) renew(id replication.StreamID, config replication.Configuration, until replication.Time) {
	config, asked := e.newest(id, config), e.cfg.Clock.Now()
	answers := e.statuses(e.closing, id, config, false, freshFor)
	if !isMajority(answers, config) || !e.awaitPoint(e.closing, id, config, maxAcknowledged(answers, config), renewWithin) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if c := e.cache[id]; c.until == until { // unless markStale, a drop or a recovery came in between
		c.until, c.renewing, c.unanswered = asked.Add(freshFor), false, false
		c.askedAt = e.wallAt(asked)
		e.cache[id] = c
	}
}

// markFresh records that this node knows what is committed, or knows as much as it can without a majority. The caller
// must have read the values of the parameters first and links before it asked the members, so that a later trim or
// change of links makes the next read ask again.
func (e *Engine) markFresh(id replication.StreamID, first replication.EntryID, links <-chan struct{}, until replication.Time, answered bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.cache[id]
	if answered {
		c.askedAt = e.wallAt(until.Add(-freshFor))
	}
	if first > c.first {
		c.firstSince = e.cfg.Clock.Wall()
	}
	e.cache[id] = boundsCache{
		bounds: c.bounds, trimmed: c.trimmed, complete: true, first: max(c.first, first), until: until, links: links,
		unanswered: !answered, watched: c.watched, firstSince: c.firstSince, askedAt: c.askedAt,
	}
}

// wallAt returns the time of day at a recent moment.
func (e *Engine) wallAt(t replication.Time) int64 {
	return e.cfg.Clock.Wall() - e.cfg.Clock.Now().Sub(t).Microseconds()
}

// markStale makes the next read ask a majority.
func (e *Engine) markStale(id replication.StreamID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c, ok := e.cache[id]; ok {
		c.until = 0
		e.cache[id] = c
	}
}

// ReadPoint returns an entry id that is at or above everything that was acknowledged on any node when the call began.
// By the time it returns, this node knows that entry to be committed. So a Read that starts afterwards is linearizable.
//
// An acknowledged entry is durable on a majority. So ReadPoint takes the highest entry
// that a majority may have. When a writer has just died, that entry may be above the
// commit that any node knows. Usually the replicas then find the commit by themselves. If
// too few replicas have the entry, its outcome stays open until the next claim. So
// ReadPoint claims the stream itself once no lease is valid.
func (e *Engine) ReadPoint(ctx context.Context, id replication.StreamID, config replication.Configuration) (replication.EntryID, error) {
	heard := e.cfg.Clock.Now()
	point := replication.EntryID(math.MaxUint64)
	all, within := false, e.Patience.question()
	delay := backoff.Delay{Min: 100 * time.Millisecond, Max: freshFor}
	for {
		config = e.newest(id, config)
		answers := e.statuses(ctx, id, config, all, within)
		if all && !isMajority(answers, config) { // on a slow or busy link, the short wait may not have been enough
			answers = e.statuses(ctx, id, config, false, e.Patience.question())
		}
		enough := isMajority(answers, config)
		if enough {
			heard, point = e.cfg.Clock.Now(), min(point, maxAcknowledged(answers, config))
		}
		if e.awaitPoint(ctx, id, config, point, delay.Next()) {
			local, _ := e.Tiers.Local(id)
			_, err := e.Tiers.resolve(ctx, id, local.First) // so that Known shows the trims of that majority
			return point, err
		}
		switch {
		case ctx.Err() != nil || e.closing.Err() != nil:
			return 0, e.ended(ctx, "read", id)
		case !enough && e.Moved(id) > config.Number: // the members have changed meanwhile: ask the new ones
		case !enough && e.cfg.Clock.Now().Sub(heard) >= e.Patience.question():
			return 0, &Error{Op: "read", Stream: id, Kind: KindNoQuorum,
				Err: fmt.Errorf("%d of %d members answer", len(answers), len(config.Nodes()))}
		case enough && !leased(answers):
			if err := e.StartTerm(ctx, id, config); err != nil {
				return 0, err
			}
		}
		// Wait for all members next, since another answer may lower the point.
		all, within = true, e.Patience.question()/4
	}
}

// statuses asks the members for the state of their replicas, and returns the answers that
// arrive within the given time. It leaves out void replicas: see refuseVoid.
func (e *Engine) statuses(ctx context.Context, id replication.StreamID, config replication.Configuration, all bool, within time.Duration) map[replication.NodeID]replication.Status {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	out := make(map[replication.NodeID]replication.Status)
	for n, a := range e.ask(ctx, id, config, replication.Probe{}, all) {
		if s, ok := a.Msg.(replication.Status); ok && !isVoid(config, a) {
			out[n] = s
			e.responders.heard(n)
			e.remember(id, config, Bounds{First: s.First, Commit: s.Commit})
		} else if !ok {
			e.noteRefusal(id, a.Config)
		}
	}
	return out
}

func isMajority(answers map[replication.NodeID]replication.Status, config replication.Configuration) bool {
	return config.Majority(func(n replication.NodeID) bool { _, ok := answers[n]; return ok })
}

// maxAcknowledged returns the highest entry that may have been acknowledged, judging by the members' answers: see
// question.Tally.Point.
func maxAcknowledged(answers map[replication.NodeID]replication.Status, config replication.Configuration) replication.EntryID {
	tally := question.Tally{Config: config}
	for n, status := range answers {
		a, _ := question.AnswerIn(&replication.Envelope{From: n, Config: config.Number, Msg: status})
		tally.Answers = append(tally.Answers, a)
	}
	return tally.Point()
}

// awaitPoint waits until this node knows that point is committed. It returns false if that takes longer than the given
// duration.
func (e *Engine) awaitPoint(ctx context.Context, id replication.StreamID, config replication.Configuration, point replication.EntryID, within time.Duration) bool {
	if b, _ := e.Tiers.Local(id); b.Commit >= point {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	b, err := e.waitReplica(ctx, id, config, point-1, within)
	if err != nil {
		<-ctx.Done()
	}
	return b.Commit >= point
}

// leased reports whether a writer may still hold the lease.
func leased(answers map[replication.NodeID]replication.Status) bool {
	return len(replication.Statuses(slices.Collect(maps.Values(answers))).Reserving()) > 0
}

// StartTerm begins a term in the newest configuration on a stream that has no writer. It claims the stream and
// releases it at once. The claim decides which entries are committed. Its lease must outlast a round trip, or the
// claim would never complete.
func (e *Engine) StartTerm(ctx context.Context, id replication.StreamID, config replication.Configuration) error {
	c, err := e.Claim(ctx, ClaimRequest{
		Stream: id, Config: config, Mode: NoWait, Lease: e.Patience.question(), Writer: resolver, internal: true,
	})
	switch KindOf(err) {
	case KindHeld, KindFenced:
		return nil // another claim will decide what is committed
	}
	if err != nil {
		return err
	}
	return c.Release(ctx)
}
