package engine

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// takeovers finishes taking over a stream from a dead writer, after the claimant has given up.
//
// On a slow link, transferring the dead writer's uncommitted tail can take longer than a program waits for CLAIM.
// Each retry would start the transfer again, and the stream would never get a writer. So the node claims the stream
// itself, which commits the tail, and then releases it. That claim waits in line like any other.
type takeovers struct {
	engine  *Engine
	streams sync.Map       // StreamID -> chan struct{}, which is closed when finish returns
	running sync.WaitGroup // the goroutines; they are started only with Engine.mu held
}

const (
	// A transfer is slow once it has reported progress for slowTransfer.
	slowTransfer = 200 * time.Millisecond
	// takeoverTimeout is how long the node's claim waits for its turn.
	takeoverTimeout = time.Minute
)

// watch is called before a claim. It returns the context for the claim, and a function to call if the claim is
// cancelled.
func (t *takeovers) watch(ctx context.Context, req ClaimRequest) (_ context.Context, givenUp func()) {
	if !req.FinishTakeover {
		return ctx, func() {}
	}
	t.giveWay(ctx, req)
	var first, last atomic.Int64
	ctx = progress.WithObserver(ctx, func() {
		now := int64(t.engine.uptime())
		first.CompareAndSwap(0, now)
		last.Store(now)
	})
	return ctx, func() {
		if time.Duration(last.Load()-first.Load()) >= slowTransfer {
			t.start(ClaimRequest{
				Stream: req.Stream, Config: req.Config, Lease: req.Lease, Writer: resolver, internal: true,
			})
		}
	}
}

// giveWay makes a retried claim wait until the node's own claim has finished. Waiting in line is not enough. A retry
// with the same token may overtake the waiting claims while the lease of the abandoned claim is running. If the retry
// were abandoned too, it would leave another lease for the node's claim to wait for.
func (t *takeovers) giveWay(ctx context.Context, req ClaimRequest) {
	if done, runs := t.streams.Load(req.Stream); runs && req.Mode == Wait {
		select {
		case <-done.(chan struct{}):
		case <-ctx.Done():
		}
	}
}

func (t *takeovers) start(req ClaimRequest) {
	t.engine.mu.Lock()
	defer t.engine.mu.Unlock()
	if _, runs := t.streams.Load(req.Stream); runs || t.engine.closing.Err() != nil {
		return
	}
	done := make(chan struct{})
	t.streams.Store(req.Stream, done)
	t.running.Go(func() {
		defer close(done)
		defer t.streams.Delete(req.Stream)
		t.finish(req)
	})
}

// finish returns once this claim or another has committed the tail. After a failure, the next claim starts anew.
func (t *takeovers) finish(req ClaimRequest) {
	if commit, flush, ok := t.ends(req); ok && commit >= flush { // the claim has waited for slow disks, not for a tail
		return
	}
	ctx, cancel := progress.WithTimeout(t.engine.closing, takeoverTimeout)
	defer cancel()
	t.running.Go(func() {
		t.awaitCommit(ctx, req)
		cancel()
	})
	if c, err := t.engine.Claim(ctx, req); err == nil {
		_ = c.Release(t.engine.closing) // otherwise its lease expires
	}
}

// awaitCommit returns when the commit has risen, no entry is left above it, or ctx ends.
func (t *takeovers) awaitCommit(ctx context.Context, req ClaimRequest) {
	before, _, _ := t.ends(req)
	for backoff.Sleep(ctx, freshFor) {
		if commit, flush, ok := t.ends(req); ok && (commit > before || commit >= flush) {
			return
		}
	}
}

// ends returns the highest commit and flush that the members report; ok is false without a majority.
func (t *takeovers) ends(req ClaimRequest) (commit, flush replication.EntryID, ok bool) {
	e := t.engine
	config := e.newest(req.Stream, req.Config)
	answers := e.statuses(e.closing, req.Stream, config, false, e.Patience.question())
	for _, s := range answers {
		commit, flush = max(commit, s.Commit), max(flush, s.Flush)
	}
	return commit, flush, isMajority(answers, config)
}
