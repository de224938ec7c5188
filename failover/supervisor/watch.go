package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/roster"
)

const (
	auditEvery = 5 * time.Second
	loginEvery = 10 * time.Second
	minSilence = 5 * time.Second  // the silence after which a server counts as hung, unless the lease is longer
	maxIO      = 30 * time.Second // the time limit for a write to the disk, or for WAL to leave the primary

	maxFarewell = 3 * time.Second // how long other replication clients may take to finish at a shutdown
)

// watch keeps track of the stream and the server. It fails if the stream loses entries (P9), or the machine hangs.
func (s *supervisor) watch(r *run) error {
	defer s.status.warn(aboutStream)
	for sleep(r.ctx, roster.Every) {
		state, err := s.awaitState(r)
		if needsOperator(err) || r.ctx.Err() != nil {
			return err
		}
		if err == nil {
			s.status.setStream(state)
		}
		if err := s.checkSlots(state); err != nil {
			return err
		}
		hung := time.AfterFunc(maxIO, func() { r.fail(errors.New("the disk does not respond")) })
		s.status.warnOf(aboutStream, errors.Join(err, s.member.saw(state)))
		r.HurryShutdown()
		hung.Stop()
		if err := s.probe(r); err != nil { // probe after reading the stream, so that the lag is not overstated
			return err
		}
	}
	return nil
}

// watchShutdown disconnects the replication clients that hold up a shutdown. PostgreSQL writes its last record
// only when each logical client has confirmed all changes, and each base backup is complete. Until then, there is
// no primary. Disconnecting the clients beforehand would not work: they could reconnect, and a prompt client would
// miss its last changes.
func (s *supervisor) watchShutdown(r *run) error {
	for running := time.Now(); sleep(r.ctx, pollStream); {
		if !r.Stopping() {
			running = time.Now()
		} else if time.Since(running) > maxFarewell {
			for _, sender := range r.EndOtherSenders() {
				s.Log.Warn("disconnecting a replication client that delays the shutdown", "process", sender)
			}
		}
	}
	return nil
}

// awaitState reads the stream's state, and keeps probing the server while WALLE is away. That is when an operator is
// most likely to promote the server by hand, and a rewind would later undo whatever it had committed.
func (s *supervisor) awaitState(r *run) (decide.State, error) {
	_, stop := beside(r.ctx, func(ctx context.Context) error {
		for sleep(ctx, roster.Every) {
			if err := s.probe(r); err != nil {
				r.fail(err)
			}
		}
		return nil
	})
	defer stop()
	return s.ledger.State(r.ctx)
}

// watchLogin checks regularly that the supervisor can still log in, so that a broken login is noticed before a
// failover needs it. It sets no timeout, because while a catalog is locked, each abandoned attempt would use up
// one of the server's connections.
func (s *supervisor) watchLogin(r *run) error {
	for checked := time.Now(); sleep(r.ctx, time.Second); {
		if me, _ := s.status.standing(); me.NoLogin || time.Since(checked) >= loginEvery {
			if err := s.checkLogin(r.ctx, r); needsOperator(err) {
				return err
			}
			checked = time.Now()
		}
	}
	return nil
}

// checkLogin records whether the supervisor can connect. A server that admits no sessions yet (see isBlocked) does not
// count as a failure. If a refused login has never worked, the flags are wrong, and the error stops the supervisor. If
// it has worked before, the server runs on until the operator has repaired the login.
func (s *supervisor) checkLogin(ctx context.Context, r *run) error {
	err := r.CheckLogin(ctx)
	switch {
	case err == nil:
		s.loggedIn.Store(true)
	case isBlocked(err) || ctx.Err() != nil:
		err = nil
	case instance.IsLoginRefused(err):
		err = fmt.Errorf("check --superuser, --password-file and the local lines of pg_hba.conf: %w", err)
		if !s.loggedIn.Load() {
			err = s.in.Refuse(err)
		}
	}
	s.status.warnOf(aboutLogin, err)
	return err
}

// watchSettings warns of settings that weaken the guarantees, and fails if the server needs a restart.
func (s *supervisor) watchSettings(r *run) error {
	return poll(r.ctx, auditEvery, func() (bool, error) {
		ctx, cancel := context.WithTimeout(r.ctx, minSilence)
		defer cancel()
		if warnings, err := r.Audit(ctx); err == nil {
			s.status.warn(aboutSettings, warnings...)
		}
		if digests, err := r.Digests(ctx); err == nil {
			s.status.setSettings(digests)
		}
		if raised := r.Outgrown(ctx); len(raised) > 0 {
			return false, fmt.Errorf("restarting PostgreSQL, since the primary has %v", raised)
		}
		return false, nil
	})
}

// watchSubscriptions keeps the subscriptions of a primary from confirming rows that the stream lacks.
func (s *supervisor) watchSubscriptions(r *run) error {
	defer s.status.warn(aboutSubscriptions)
	return poll(r.ctx, time.Second, func() (bool, error) {
		ctx, cancel := context.WithTimeout(r.ctx, minSilence)
		defer cancel()
		done, err := r.SynchronizeSubscriptions(ctx)
		for _, statement := range done {
			s.Log.Info("altered a subscription, so that a failover keeps its rows", "statement", statement)
		}
		if err == nil || errors.Is(err, instance.ErrAsynchronous) { // other watchers report a server that does not answer
			s.status.warnOf(aboutSubscriptions, err)
		}
		return false, nil
	})
}

// checkUnlogged refuses a restart or a switch that would empty tables, unless the operator has accepted that.
func (s *supervisor) checkUnlogged(request roster.Request) error {
	if s.EmptyUnlogged || request.EmptyUnlogged || !s.in.HasUnlogged() {
		return nil
	}
	return errors.New("that would empty the unlogged tables: change them with ALTER TABLE … SET LOGGED, or pass --empty-unlogged")
}

// watchTables warns of unlogged tables. Plain PostgreSQL keeps their rows over a clean restart, but a standby does not (P3).
func (s *supervisor) watchTables(r *run) error {
	return poll(r.ctx, time.Minute, func() (bool, error) {
		var warnings []string
		if !s.EmptyUnlogged && s.in.HasUnlogged() {
			warnings = append(warnings, "every restart or switch empties the unlogged tables: "+
				"change them with ALTER TABLE … SET LOGGED, or pass --empty-unlogged")
		}
		s.status.warn(aboutTables, warnings...)
		return false, nil
	})
}

// probe fails if the server hangs, or was promoted by someone else. An error from the server shows that it is alive.
func (s *supervisor) probe(r *run) error {
	patience := max(s.Lease, minSilence) / 2
	for range 2 { // try twice: a single timeout may only mean that this process was paused
		ctx, cancel := context.WithTimeout(r.ctx, patience)
		position, standby, err := r.Position(ctx)
		cancel()
		if err == nil && !standby && !r.promoted.Load() {
			return errors.New("PostgreSQL was promoted by hand: use walle postgres switch")
		}
		s.status.setClosed(isClosed(err))
		if err == nil {
			s.status.setPosition(position)
		} else if !r.promoted.Load() {
			s.status.setPosition(r.fed.Replayed())
		}
		if !r.Hangs(r.ctx, patience) {
			return nil
		}
	}
	return errors.New("PostgreSQL does not respond")
}
