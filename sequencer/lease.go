package sequencer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// ClaimName is the name under which a sequencer claims its stream.
const ClaimName = "sequencer"

// quorumTimeout limits each wait for a majority, except the wait for an append, which has its own timeout.
const quorumTimeout = 3 * time.Second

// quorumTimeout returns the constant quorumTimeout, extended if the nodes are slow.
func (s *Service) quorumTimeout() time.Duration { return s.cfg.Engine.Patience.ForWrite(quorumTimeout) }

// begin claims the stream. If another node holds the lease, begin does not wait, but returns an error that names that
// node.
func (q *sequencer) begin() (err error) {
	cfg := &q.service.cfg
	ctx, cancel := progress.WithTimeout(q.ctx, q.service.quorumTimeout())
	defer cancel()
	select {
	case <-cfg.Catalog.CaughtUp():
	default:
		return refusal(engine.KindNoQuorum, fmt.Sprintf("Node %q is still starting.", q.service.nameOf(cfg.Self)))
	}
	if q.desc, err = q.eligible(cfg.Catalog.Snapshot()); err != nil { // the sender's catalog may be newer
		if err := q.refresh(ctx); err != nil {
			return err
		}
		if q.desc, err = q.eligible(cfg.Catalog.Snapshot()); err != nil {
			return err
		}
	}
	writer := ClaimName
	if q.desc.HasWorkers() {
		writer = DispatcherName
	}
	q.claim, err = cfg.Engine.Claim(ctx, engine.ClaimRequest{
		Stream: q.stream, Config: q.desc.Config, Mode: engine.NoWait, Lease: q.desc.ClaimLease(),
		Writer: writer, Quiet: true, Shared: true,
	})
	if err != nil {
		return withoutMajority(err)
	}
	if err = q.confirm(); err == nil {
		q.claim.NoteInformed()
		_, err = q.described()
	}
	return err
}

// withoutMajority adds an explanation to the error of a failed claim or renewal, unless another node's claim has
// caused the failure.
func withoutMajority(err error) error {
	if kind := engine.KindOf(err); kind == engine.KindHeld || kind == engine.KindFenced {
		return err
	}
	return &engine.Error{Op: "append", Kind: engine.KindNoQuorum, Err: err,
		Detail: "A majority of the stream's members does not answer."}
}

// eligible returns the stream's description, or an error if this node may not be its sequencer now.
func (q *sequencer) eligible(s *state.Snapshot) (state.Desc, error) {
	cfg := &q.service.cfg
	d, ok := s.StreamByID(q.stream)
	switch {
	case !ok || !d.Sequenced():
		return d, refusal(engine.KindNoStream, "It has been dropped.")
	case d.IsRecovering():
		return d, refusal(engine.KindNoQuorum, "The stream is being recovered.")
	case d.Restoring:
		return d, refusal(engine.KindNoQuorum, state.RestoringDetail)
	case cfg.Catalog.LeaseWait(d) > 0:
		return d, refusal(engine.KindNoQuorum, catalog.LeaseWaitDetail(cfg.Catalog.LeaseWait(d)))
	case !d.Config.Has(cfg.Self):
		return d, refusal(engine.KindNotHere, "The stream's members are changing.")
	}
	return d, nil
}

// described is like eligible, for a sequencer that already has its claim. It also fails after a change of the lease,
// and after a recovery, which may have changed the log that the sequencer knows.
func (q *sequencer) described() (state.Desc, error) {
	d, err := q.eligible(q.service.cfg.Catalog.Snapshot())
	switch {
	case err != nil:
	case d.Config.Recovered != q.desc.Config.Recovered:
		err = refusal(engine.KindNoQuorum, "The stream is being recovered.")
	case d.ClaimLease() != q.desc.ClaimLease():
		err = refusal(engine.KindNotClaimed, "The stream's lease has been changed.")
	}
	return d, err
}

// review stops a serving sequencer if this node is no longer eligible to run it. Any goroutine may call review.
func (q *sequencer) review() {
	q.mu.Lock()
	phase := q.phase
	q.mu.Unlock()
	if phase != serving {
		return
	}
	if _, err := q.described(); err != nil {
		q.stop(err)
	}
}

// name returns the stream's current name, against which the requests of a new batch are checked. It first makes sure
// that the lease is valid (S6), for two reasons: RENAME and DROP wait for this node only during its lease, and only
// the lease guarantees that no other claim has appended.
//
// While a commit has marked the table (see state.Mark), the sequencer also catches up with the catalog of every
// sender. Otherwise a sender could hear of a new key on a new column before the sequencer does, and append duplicates
// that no trial key refuses.
func (q *sequencer) name(batch []job) (string, error) {
	if period, valid := q.claim.Period(); !valid || period != q.period {
		if err := q.confirm(); err != nil {
			return "", err
		}
	}
	version := q.service.cfg.Catalog.Snapshot().Version()
	d, err := q.described()
	knowsMore := func(j job) bool {
		mayHaveChanged := j.Name != d.Name || d.Mark.IsSet()
		return (mayHaveChanged && j.version > version) || j.announcesFence(version)
	}
	if err == nil && slices.ContainsFunc(batch, knowsMore) {
		ctx, cancel := context.WithTimeout(q.ctx, q.service.quorumTimeout())
		defer cancel()
		if err = q.refresh(ctx); err == nil {
			d, err = q.described()
		}
	}
	if err == nil {
		q.columns, q.mark = d.Schema, d.Mark
	}
	return d.Name, err
}

// confirm makes sure that the lease is valid, and then that this node knows all changes of the stream.
func (q *sequencer) confirm() error {
	ctx, cancel := context.WithTimeout(q.ctx, q.service.quorumTimeout())
	defer cancel()
	period, valid := q.claim.Period()
	for ; !valid; period, valid = q.claim.Period() {
		if err := q.claim.Renew(ctx); err != nil {
			return withoutMajority(err)
		}
	}
	q.period = period
	_, err := q.service.cfg.Catalog.Names.ConfirmLog(ctx, q.stream)
	return withoutCatalog(err)
}

// refresh brings this node's catalog up to date, including pending changes that a sender may already know.
func (q *sequencer) refresh(ctx context.Context) error {
	_, err := q.service.cfg.Catalog.Refresh(ctx)
	return withoutCatalog(err)
}

// keep renews the lease while there are requests, or reads on this node, and for one lease after the last of them. It
// stops a sequencer that has been idle for long, has lost its claim, or is no longer eligible. Occasional reads count
// as idleness. Otherwise they would keep the sequencer here, away from a node that reads the stream all the time.
func (q *sequencer) keep() {
	lease := q.claim.Lease()
	timer := time.NewTimer(lease / 4)
	defer timer.Stop()
	requested, worked, leased := time.Now(), time.Now(), time.Now()
	var stirred, read <-chan struct{} // nil while the lease is renewed
	for {
		q.review()
		select {
		case <-q.ctx.Done():
			return
		case <-q.claim.Lost():
			q.stop(q.claim.Err())
			return
		case <-stirred:
			leased = time.Now()
		case <-read:
			worked, leased = time.Now(), time.Now()
		case <-timer.C:
			q.announceAll()
		}
		select {
		case <-q.claim.Reads():
			worked = time.Now()
		default:
		}
		if q.worked.Swap(false) || q.deciding.Load() || !q.flight.empty() {
			requested, worked = time.Now(), time.Now()
		}
		switch left := q.caretaker.timeLeft(requested); {
		case left <= 0:
			q.stop(refusal(engine.KindNotClaimed, ""))
		case time.Since(worked) >= lease:
			stirred, read = q.stirred, q.claim.Reads()
			timer.Reset(left)
		default:
			stirred, read = nil, nil
			timer.Reset(lease / 4)
			if err := q.renew(); err == nil {
				leased = time.Now()
			} else if time.Since(leased) > max(lease, q.service.quorumTimeout()) {
				q.stop(withoutMajority(err))
			} else if q.replaced() {
				q.stop(refusal(engine.KindNotClaimed, "Another node has claimed the stream."))
			}
		}
	}
}

// replaced reports whether a majority of the members has accepted another node's claim. The sequencer's claim would
// notice that by itself, but it pauses for up to a second after a failed attempt to start a new term. Senders give up
// their pipes sooner than that (see sender.lost), which would leave their requests in doubt.
func (q *sequencer) replaced() bool {
	cfg := &q.service.cfg
	d, ok := cfg.Catalog.Snapshot().StreamByID(q.stream)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(q.ctx, q.claim.Lease()/4)
	defer cancel()
	reports := cfg.Engine.Reports(ctx, q.stream, d.Config)
	return d.Config.Majority(func(n replication.NodeID) bool {
		r, ok := reports[n]
		return ok && r.Status.Claim.Node != cfg.Self
	})
}

// renew renews the lease, unless an append has just done so.
func (q *sequencer) renew() error {
	lease := q.claim.Lease()
	if q.claim.Valid() > lease/8*5 {
		return nil
	}
	ctx, cancel := context.WithTimeout(q.ctx, lease/4)
	defer cancel()
	if err := q.claim.Renew(ctx); q.claim.Valid() == 0 {
		return err
	}
	return nil
}

// handOver ends a sequencer that takes no more requests. It answers the requests that were taken, and ends the pipes.
// It then releases the claim, so that the next sequencer need not wait for the lease to expire.
func (q *sequencer) handOver() {
	why := refusal(engine.KindShuttingDown, "The stream's sequencer is being replaced.")
	if cause := context.Cause(q.ctx); cause != context.Canceled {
		why = asError(cause)
	}
	q.enter(stopping)
	ctx, cancel := context.WithTimeout(context.Background(), q.service.quorumTimeout())
	defer cancel()
	if q.claim != nil && q.flight.await(ctx) != nil {
		q.claim.Drop()
		_ = q.flight.await(context.Background()) // the engine answers at once now
	}
	q.endPipes(why)
	if q.claim != nil {
		q.service.cfg.Logger.Debug("a sequencer stops", "stream", q.desc.Name, "reason", why, "detail", why.Detail)
		q.claim.Abandon(ctx)
	}
}
