package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Bounds returns the range of a stream's committed entries, as this node knows it. If this node holds no replica, it
// asks a member.
//
// The bounds include every append that was acknowledged to a claim on this node. So a program that appends, and then
// connects to the same node again, finds its entries. The local replica may be the last to get those entries. Bounds
// waits for it, unless its disk is stalled or full.
func (e *Engine) Bounds(ctx context.Context, id replication.StreamID, config replication.Configuration) (Bounds, error) {
	last := e.acknowledged(id)
	if last > 0 {
		forgotten := func() bool { return e.acknowledged(id) < last } // a recovery may have lost the entry
		if _, err := e.awaitCommitted(ctx, id, config, last, forgotten); err != nil {
			return Bounds{}, err
		}
	}
	b, err := e.bounds(ctx, id, config)
	allTrimmed, forgotten := b.First > 1 && b.First > b.Commit, b.Commit < last
	switch {
	case err != nil || !allTrimmed && !forgotten:
		return b, err
	case forgotten && e.Ends.catalog().IsDropped(id):
		return b, noStream("read", id)
	}
	// Either all known entries are trimmed, or a recovery has made this node forget an acknowledged entry. In both
	// cases only a majority can tell where the stream ends.
	point, err := e.ReadPoint(ctx, id, config)
	b.Commit = max(b.Commit, point)
	return b, err
}

// Latest is like Bounds, but includes every append and trim that was acknowledged anywhere before the call.
func (e *Engine) Latest(ctx context.Context, id replication.StreamID, config replication.Configuration) (Bounds, error) {
	end, err := e.Ends.Find(ctx, Linearizable, Target{Stream: id, Config: config})
	return end.Bounds, err
}

// acknowledgedBy returns the counter that holds the last entry of a stream that was acknowledged to any claim of this
// node.
func (e *Engine) acknowledgedBy(id replication.StreamID) *atomic.Uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.acknowledgedByLocked(id)
}

// Acknowledge makes Bounds include an entry that a claim on another node has committed for a session of this node.
// recovered is the Recovered field of that claim's configuration. If the stream was recovered since, the entry may be
// gone, and Acknowledge does nothing.
func (e *Engine) Acknowledge(id replication.StreamID, recovered replication.ConfigNumber, entry replication.EntryID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.moved[id].Recovered <= recovered {
		raise(e.acknowledgedByLocked(id), entry)
	}
}

func (e *Engine) acknowledgedByLocked(id replication.StreamID) *atomic.Uint64 {
	last := e.acked[id]
	if last == nil {
		last = new(atomic.Uint64)
		e.acked[id] = last
	}
	return last
}

func (e *Engine) acknowledged(id replication.StreamID) replication.EntryID {
	e.mu.Lock()
	defer e.mu.Unlock()
	if last := e.acked[id]; last != nil {
		return replication.EntryID(last.Load())
	}
	return 0
}

// raise sets a counter to id, unless the counter is already higher.
func raise(at *atomic.Uint64, id replication.EntryID) {
	for have := at.Load(); have < uint64(id) && !at.CompareAndSwap(have, uint64(id)); have = at.Load() {
	}
}

// bounds returns the bounds that this node or a member knows, once they are fresh enough to answer a read.
func (e *Engine) bounds(ctx context.Context, id replication.StreamID, config replication.Configuration) (Bounds, error) {
	e.beginRead(ctx, id)
	before, _ := e.Tiers.Local(id)
	failed := e.refresh(ctx, id, config)
	b, hosted := e.Tiers.Local(id)
	if !hosted {
		there, err := e.memberBounds(ctx, id, config, 0, 0)
		if err != nil {
			return Bounds{}, err // this error is more precise: the stream is gone, or damaged
		}
		// Keep what was known here, even if the stream is dropped meanwhile: a member that
		// is behind and has not heard of the drop would report a shorter stream.
		b = Bounds{First: max(b.First, there.First), Commit: max(b.Commit, there.Commit)}
	}
	if failed == nil && b.First > max(before.First, 1) { // a trim has arrived that the first refresh did not know of
		failed = e.refresh(ctx, id, config)
		after, _ := e.Tiers.Local(id)
		b.Commit = max(b.Commit, after.Commit)
	}
	if failed != nil {
		return Bounds{}, failed
	}
	archived, err := e.Tiers.resolve(ctx, id, b.First)
	return Bounds{First: archived.First, Commit: max(b.Commit, archived.Last.ID)}, err
}

// beginRead tells the local replica that it has a reader. A writer may delay the news of a commit to a replica that has
// no readers. If such news is outstanding, beginRead waits for it.
func (e *Engine) beginRead(ctx context.Context, id replication.StreamID) {
	p, hosted := e.node.Progress(id)
	if !hosted {
		return
	}
	entry, wait := p.BeginRead()
	if wait <= 0 {
		return
	}
	if b, err := e.localBounds(ctx, id, entry-1, wait); err == nil && b.Commit < entry {
		e.markStale(id) // the writer may have been fenced
	}
}

// Known returns what this node knows of a stream's bounds, without asking other nodes. It is meant for lists of many
// streams, and may lag behind Bounds by replication.UnreadDelay. hosted is false if this node holds no replica.
func (e *Engine) Known(id replication.StreamID) (b Bounds, hosted bool) {
	b, hosted = e.Tiers.Local(id)
	b.First = e.Tiers.First(id, b.First)
	return b, hosted
}

// LastMissing returns the last entry in the gaps of this node's replica; 0 if there is none.
func (e *Engine) LastMissing(id replication.StreamID) replication.EntryID {
	if p, hosted := e.node.Progress(id); hosted {
		if gaps := p.Gaps(); len(gaps) > 0 {
			return gaps[len(gaps)-1].Hi
		}
	}
	return 0
}

// WaitCommit waits until this node knows of a commit greater than after, and returns that commit.
func (e *Engine) WaitCommit(ctx context.Context, id replication.StreamID, config replication.Configuration, after replication.EntryID) (replication.EntryID, error) {
	return e.waitCommit(ctx, id, config, after, func() bool { return false })
}

// WatchCommit is like WaitCommit, but only watches a replica and never asks a majority. It is for a caller that will
// soon ask a majority anyway.
func (e *Engine) WatchCommit(ctx context.Context, id replication.StreamID, config replication.Configuration, after replication.EntryID) (replication.EntryID, error) {
	for {
		b, err := e.waitReplica(ctx, id, config, after, maxAskInterval)
		if err != nil || b.Commit > after {
			return b.Commit, err
		}
		if ctx.Err() != nil {
			return 0, e.ended(ctx, "read", id)
		}
	}
}

// awaitCommitted is for an entry that the caller knows to be committed. It waits until a replica knows that too, so
// that the entry can be read. It fails if no such replica answers in time. It stops waiting once needless returns true.
func (e *Engine) awaitCommitted(
	ctx context.Context, id replication.StreamID, config replication.Configuration, entry replication.EntryID, needless func() bool,
) (replication.EntryID, error) {
	if b, hosted := e.Tiers.Local(id); hosted && b.Commit >= entry {
		return b.Commit, nil
	}
	limited, cancel := e.Patience.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	commit, err := e.waitCommit(limited, id, config, entry-1, needless)
	if KindOf(err) == KindCancelled && ctx.Err() == nil {
		return 0, &Error{Op: "read", Stream: id, Kind: KindNoQuorum, Entry: entry}
	}
	return commit, err
}

// waitCommit is like WaitCommit, but also ends once the function needless returns true.
func (e *Engine) waitCommit(ctx context.Context, id replication.StreamID, config replication.Configuration, after replication.EntryID, needless func() bool) (replication.EntryID, error) {
	if e.acknowledged(id) > after {
		// The entry is committed, but perhaps by a sequencer whose link to this node is broken. Other members know of it.
		if b, err := e.waitReplica(ctx, id, config, after, lateAfter); err != nil || b.Commit > after {
			return b.Commit, err
		}
		e.statuses(ctx, id, config, false, lateAfter)
	}
	// A replica that no writer reaches learns of no commits. If the writer has died, the commit may even stay unknown
	// until the next claim. So also ask a majority, at growing intervals.
	delay := backoff.Delay{Min: freshFor, Max: maxAskInterval}
	for {
		b, err := e.waitReplica(ctx, id, config, after, delay.Next())
		if err != nil || b.Commit > after || needless() {
			return b.Commit, err
		}
		if err := e.refresh(ctx, id, config); err != nil && KindOf(err) != KindNoQuorum { // without a quorum it keeps waiting
			return 0, err
		}
		if b, _ := e.Tiers.Local(id); b.Commit > after {
			return b.Commit, nil
		}
	}
}

// waitReplica waits until the commit of one replica exceeds the parameter after, or until the duration wait has
// passed. It watches this node's replica. If there is none, or its disk is stalled or full, it asks another member.
func (e *Engine) waitReplica(ctx context.Context, id replication.StreamID, config replication.Configuration, after replication.EntryID, wait time.Duration) (Bounds, error) {
	if b, ok := e.Tiers.Local(id); ok && b.Commit > after {
		return b, nil
	}
	if p, hosted := e.node.Progress(id); hosted && (p.Full() || e.node.Stalled()) {
		limit := maxBoundsWait
		if !p.Full() { // a stalled disk may be back at any moment
			limit = freshFor
		}
		asked := time.Now() // without other members, the answer comes at once
		b, err := e.memberBounds(ctx, id, config, after, min(wait, limit))
		if err == nil && (b.Commit > after || time.Since(asked) >= min(wait, node.StallTime)) {
			return b, nil
		}
	}
	b, err := e.localBounds(ctx, id, after, wait)
	switch _, hosted := e.node.Progress(id); {
	case ctx.Err() != nil || e.closing.Err() != nil:
	case err != nil && (!hosted || KindOf(err) == KindNoStream):
		return e.memberBounds(ctx, id, config, after, min(wait, maxBoundsWait))
	case err == nil && b.Commit <= after && e.node.Stalled():
		// If no member answers, the local disk may still recover.
		b, _ = e.memberBounds(ctx, id, config, after, freshFor)
	}
	return b, err
}

// localBounds waits until the commit of this node's replica exceeds the parameter after, or until the duration wait
// has passed. It returns the replica's bounds. If the disk is stalled or full, it returns early, so that the caller
// can ask another member.
func (e *Engine) localBounds(ctx context.Context, id replication.StreamID, after replication.EntryID, wait time.Duration) (Bounds, error) {
	over := time.NewTimer(wait)
	defer over.Stop()
	p, ok := e.node.Progress(id)
	if !ok {
		return Bounds{}, e.absent("read", id)
	}
	for checkDisk := time.Now().Add(node.StallTime); ; {
		changed := p.Changed()
		b := Bounds{Commit: p.Commit(), First: p.First()}
		if b.Commit > after || wait == 0 {
			return b, nil
		}
		if p.Gone() {
			if e.closing.Err() != nil {
				return Bounds{}, e.ended(ctx, "read", id)
			}
			return Bounds{}, noStream("read", id)
		}
		var late <-chan time.Time
		if p.AwaitsDisk() || p.Full() || e.node.Stalled() {
			late = time.After(time.Until(checkDisk))
		}
		select {
		case <-changed:
		case <-late:
			if p.Full() || e.node.Stalled() {
				return b, nil
			}
			checkDisk = time.Now().Add(node.StallTime)
		case <-over.C:
			return b, nil
		case <-ctx.Done():
			return Bounds{}, e.ended(ctx, "read", id)
		case <-e.closing.Done():
			return Bounds{}, e.ended(ctx, "read", id)
		}
	}
}

// memberBounds asks the other members for their bounds, one after another, until one answers. The answer of a member
// with a full disk counts only if no other member answers. If the members change meanwhile, it asks the new ones.
func (e *Engine) memberBounds(ctx context.Context, id replication.StreamID, config replication.Configuration, after replication.EntryID, wait time.Duration) (Bounds, error) {
	config = e.newest(id, config)
	failed := e.absent("read", id)
	unknown := false
	var full *Bounds
	for members := e.otherMembers(config); len(members) > 0; members = members[1:] {
		b, err := boundsQuestion{e, id, config, after, wait}.askFirst(ctx, members)
		if err == nil {
			if b, current := e.remember(id, config, b); current {
				return b, nil
			}
			return e.memberBounds(ctx, id, config, after, wait)
		}
		if ctx.Err() != nil || e.closing.Err() != nil {
			return Bounds{}, e.ended(ctx, "read", id)
		}
		switch f := e.failure("read", id, err); f.Kind {
		case KindNoStream:
			unknown = true
		case KindCorrupt:
			failed = f
		case KindDiskFull:
			if b, current := e.remember(id, config, Bounds{First: f.First, Commit: f.Tail}); current {
				full = &b
			}
		default:
			failed = &Error{Op: "read", Stream: id, Kind: KindNoQuorum, Err: err}
		}
	}
	if full != nil {
		if full.Commit <= after {
			backoff.Sleep(ctx, min(wait, node.StallTime))
		}
		return *full, nil
	}
	if p, hosted := e.node.Progress(id); hosted && !p.Gone() && failed.Kind == KindNoStream {
		return e.localBounds(ctx, id, after, 0) // the stream has moved to this node
	}
	if e.hasMoved(ctx, id, config.Number, unknown) {
		return e.memberBounds(ctx, id, config, after, wait)
	}
	return Bounds{}, failed
}

// ask sends m to all nodes of config, and returns once a majority has answered. If the parameter all is true, it waits
// for every node instead. In either case it gives up after the question timeout.
func (e *Engine) ask(ctx context.Context, id replication.StreamID, config replication.Configuration, m replication.Message, all bool) node.Answers {
	ctx, cancel := context.WithTimeout(ctx, e.Patience.question())
	defer cancel()
	defer context.AfterFunc(e.closing, cancel)()
	return e.node.Ask(ctx, id, config, m, all)
}
