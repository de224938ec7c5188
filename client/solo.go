package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// solo drives a replica of [Client.Replicate]. It has one session that tails the stream, one that observes the leader,
// and one that waits in line for the claim.
type solo struct {
	*Replica
	campaigned bool         // the state may have fallen behind since Replicate has returned; campaign owns it
	notBefore  atomic.Int64 // the earliest time for the next campaign, by now()
}

const (
	// maxLag is how long a standby may take to reach the tail, and still wait in line.
	maxLag = 2 * time.Second
	// standBackFor is the head start that a replica gives the others when it resigns.
	standBackFor = 1500 * time.Millisecond
)

func (s *solo) watch() {
	var trims sync.WaitGroup
	defer trims.Wait()
	trims.Go(s.watchTrims)
	for l, err := range s.client.Observe(s.ctx, string(s.stream)) {
		s.observed.Store(&l)
		if err != nil && s.ctx.Err() == nil && !hasCode(err, codeNoStream) {
			s.client.log().Warn("walle: cannot tell who leads", "stream", string(s.stream), "error", err)
		}
	}
}

// watchTrims keeps the replica informed of the stream's extent. A leader needs to know where the stream begins, and a
// follower that is behind needs to know where the stream ends.
func (s *solo) watchTrims() {
	for sleep(s.ctx, auditEvery) {
		if s.reign.Load() != nil || s.Lag() > 0 {
			_, _ = s.extentInTurn(s.ctx) // if the error matters, the claim or the read of the tail reports it
		}
	}
}

func (s *solo) extentInTurn(ctx context.Context) (extent, error) {
	defer s.client.queries.enter(ctx)()
	return s.extent(ctx)
}

func (s *solo) tail() (int64, error) {
	e, err := s.extent(s.ctx)
	return e.last.Entry, err
}

func (s *solo) catchUp(ctx context.Context, _ int64) error { return s.replay(ctx, present) }

func (s *solo) standBack(context.Context) { s.notBefore.Store(int64(now() + standBackFor)) }

func (s *solo) follow() (*Claim, error) {
	if s.opts.ReadOnly {
		return nil, s.replay(s.ctx, forever)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	var claim *Claim
	var campaignErr error
	var campaign sync.WaitGroup
	campaign.Go(func() {
		defer cancel()
		claim, campaignErr = s.campaign(ctx)
	})
	err := s.replay(ctx, forever)
	interrupted := ctx.Err() != nil && !isStateError(err)
	cancel()
	campaign.Wait()
	if interrupted {
		return claim, campaignErr
	}
	return claim, err
}

// campaign waits in line while the state keeps up with the log. Without a leader the log does not grow, so even a slow
// State catches up in the end, and campaigns.
func (s *solo) campaign(ctx context.Context) (*Claim, error) {
	sleep(ctx, time.Duration(s.notBefore.Load())-now())
	for ctx.Err() == nil {
		if s.campaigned && s.lags(ctx) {
			continue
		}
		s.campaigned = true
		inLine, leave := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			defer leave()
			s.awaitLag(inLine)
		})
		claim, err := s.client.Campaign(inLine, string(s.stream), s.opts)
		left := inLine.Err() != nil
		leave()
		watcher.Wait()
		if err == nil {
			s.yieldIfBehind(claim)
			return claim, nil
		}
		if !left {
			return nil, err
		}
	}
	return nil, context.Cause(ctx)
}

// awaitLag returns when the state lags, or ctx ends. While no entries arrive, it makes no request.
func (s *solo) awaitLag(ctx context.Context) {
	for seen := s.machine.reached.Load(); sleep(ctx, maxLag/2); {
		reached := s.machine.reached.Load()
		if busy := reached != seen || s.Lag() > 0; busy && s.lags(ctx) {
			return
		}
		seen = reached
	}
}

// lags reports whether the state takes longer than maxLag to reach the present tail.
func (s *solo) lags(ctx context.Context) bool {
	e, err := s.extentInTurn(ctx)
	if err != nil {
		return false // the campaign or the read of the tail reports the error
	}
	ctx, cancel := context.WithTimeout(ctx, maxLag)
	defer cancel()
	return s.machine.await(ctx, e.last.Entry) != nil
}
