package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/failover/wal"
)

// primary is a run that has the claim.
type primary struct {
	*supervisor
	run     *run
	writer  *ledger.Writer
	shipper *shipper
}

// lead promotes a server that has caught up, and runs it as the primary. It returns when the server no longer
// answers, and the claim is either released or kept for a restart. After a clean shutdown, PostgreSQL's archiver
// may still be running.
func (p *primary) lead(ctx context.Context, replayed wal.Position) error {
	p.status.setRole(roster.Promoting)
	p.shipper = newShipper(p.run, p.writer)
	p.run.spawn(p.fence)
	var successor string
	err := p.takeOver(replayed)
	if err == nil {
		successor, err = p.serveWrites(ctx)
	}
	if err == nil {
		err = p.handOver(successor)
	}
	if err != nil {
		p.run.fail(err)
		select { // a successor should not begin while this server still answers
		case <-p.run.Done():
		case <-time.After(time.Second):
		}
	}
	if err == nil && successor == p.Name {
		p.kept = keepClaim(p.writer)
		return nil
	}
	p.writer.Resign()
	return err
}

// fence ends the run when the claim ends, and until then keeps extending the deadline of the guard, which aborts the
// server if this process freezes (P2). A server that has shut down no longer needs the claim.
func (p *primary) fence() error {
	claim := p.writer.Claim
	ctx, cancel := either(p.run.ctx, claim.Context())
	defer cancel()
	err := poll(ctx, claim.Lease()/20, func() (bool, error) {
		// claim.Remaining leaves out the last quarter of the lease as a safety margin. The deadline uses a part of that
		// margin, to cover the time until the next round of this loop.
		return p.shipper.drained.Err() != nil, p.run.AbortAfter(claim.Remaining() + claim.Lease()/10)
	})
	if p.shipper.drained.Err() != nil {
		return p.run.AbortAfter(maxStall)
	}
	return err
}

// takeOver promotes the server, appends the new timeline's first WAL (P5), and starts to ship the rest. A signal to
// stop does not interrupt takeOver, because a server that is promoted but has shipped nothing would need a rewind.
func (p *primary) takeOver(replayed wal.Position) error {
	if err := p.branch(replayed); err != nil {
		p.shipper.disconnect()
		return err
	}
	p.run.spawn(p.shipper.ship)
	p.run.spawn(p.shipper.keepConfirming)
	p.run.spawn(p.watchShipping)
	p.run.spawn(func() error { return p.watchSubscriptions(p.run) })
	return p.member.seal()
}

func (p *primary) branch(replayed wal.Position) error {
	if err := p.shipper.connect(maxAnswer); err != nil && !isBlocked(err) {
		return err
	}
	state := p.writer.State()
	if err := p.member.unseal(state.Reserved); err != nil {
		return err
	}
	state, err := p.run.promote(p.run.ctx, state, replayed)
	if err != nil {
		return err
	}
	first, err := p.shipper.next(state)
	if err != nil {
		return err
	}
	state.Primary = p.status.report().Address
	return p.writer.Begin(state, first)
}

// watchShipping fails if the server has WAL, and none of it arrives.
func (p *primary) watchShipping() error {
	for {
		flushed, shipped := p.status.report().Position, p.writer.State().End
		if !sleep(p.run.ctx, maxIO) {
			return nil
		}
		if flushed > shipped && p.writer.State().End == shipped {
			return errors.New("PostgreSQL has stopped sending its WAL")
		}
	}
}

// serveWrites returns when the primary should step down. The result successor names the server that should take over,
// or is "" for any.
func (p *primary) serveWrites(ctx context.Context) (successor string, err error) {
	ctx, cancel := either(ctx, p.shipper.drained) // someone else may shut the server down
	defer cancel()
	backups := newBackups(p)
	defer backups.refuseWaiting()
	if err := backups.takeFirst(ctx); err != nil {
		return "", err
	}
	p.shipper.confirm()
	p.status.setPrimary(p.writer.State(), p.writer.Claim.Valid)
	p.run.spawn(func() error { backups.keep(ctx); return nil })
	for {
		select {
		case <-ctx.Done():
			return "", context.Cause(p.run.ctx)
		case request := <-p.status.switches:
			if request.Timeline == p.writer.State().Timeline() {
				return request.To, nil
			}
		case request := <-p.status.requests:
			if request.Action == roster.Backup {
				backups.request(request)
				continue
			}
			err := p.act(ctx, request)
			p.status.answer(request, err)
			if err == nil && request.Action == roster.Restart {
				return p.Name, nil
			}
		}
	}
}

func (p *primary) act(ctx context.Context, request roster.Request) error {
	switch request.Action {
	case roster.Pause:
		return p.writer.Pin(p.Name)
	case roster.Resume:
		return p.writer.Pin("")
	case roster.Restart:
		if err := p.checkUnlogged(request); err != nil {
			return err
		}
		return p.checkRestart(ctx, p.run)
	}
	return errors.New("it is the primary")
}

// handOver shuts the server down cleanly, and returns when all its WAL is shipped. The data directory will then need
// no rewind.
func (p *primary) handOver(successor string) error {
	p.Log.Info("handing over", "to", successor)
	ctx, cancel := context.WithTimeout(p.run.ctx, maxStall)
	defer cancel()
	_ = p.run.Checkpoint(ctx) // the checkpoint only shortens the interruption
	if err := p.writer.Update(func(s decide.State) decide.State { return s.HandOver(successor) }); err != nil {
		return err
	}
	lowered := p.in.LimitsLowered(p.run.ctx)
	p.status.setRole(roster.Starting)
	if err := p.run.shutDown(p.shipper.drained); err != nil && p.shipper.drained.Err() == nil {
		return err
	}
	if lowered || successor == p.Name { // writes are waiting for this directory, so a slow archiver has to end
		defer time.AfterFunc(maxAnswer, p.run.Abort).Stop()
		select {
		case <-p.run.Done():
		case <-time.After(maxStall):
			return errors.New("PostgreSQL does not end")
		}
	}
	if !lowered {
		return nil
	}
	return p.recordLimits(p.writer.Claim.Context())
}

// recordLimits writes a lowered limit, such as max_connections, into the WAL. Until the WAL has that record, no
// standby can start with the lower value.
func (p *primary) recordLimits(ctx context.Context) error {
	if err := p.member.unseal(p.writer.State().Timeline()); err != nil {
		return err
	}
	if err := p.in.RunAlone(ctx); err != nil {
		return err
	}
	dir, err := p.in.Inspect(ctx)
	if err != nil {
		return err
	}
	return p.offer(p.writer, dir)
}
