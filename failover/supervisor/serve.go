package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
)

// serve runs the server as a standby, and as the primary if it wins the claim.
func (s *supervisor) serve(ctx context.Context, state decide.State) (err error) {
	host := s.Host
	if host == "" {
		if host, err = s.in.Host(ctx); err != nil {
			return err
		}
	}
	s.status.beginRun(net.JoinHostPort(host, fmt.Sprint(s.in.Port)), state)
	r, err := startRun(ctx, s.in, s.ledger, state)
	if err != nil {
		return err
	}
	r.spawn(func() error { return s.watchReplay(r) })
	r.spawn(func() error { return s.passReloads(r) })
	r.spawn(func() error { return s.watchShutdown(r) })
	alive, cancel := either(ctx, r.ctx)
	defer cancel()
	w, replayed, err := (&standby{supervisor: s, run: r, yields: decide.Yields{}}).standBy(alive, state)
	if err == nil {
		err = (&primary{supervisor: s, run: r, writer: w}).lead(alive, replayed)
		state = w.State()
	}
	s.status.setRole(roster.Starting)
	if err == nil || errors.Is(err, errRestart) || ctx.Err() != nil {
		_ = r.shutDown(context.Background()) // if this fails, the server is aborted
		err = nil
	}
	err = r.close(err)
	return errors.Join(err, s.leave(state, errors.Is(err, ledger.ErrBehind) || errors.Is(err, errRejected)))
}

// leave records how a run has left the directory. It seals the directory again, because every promotion deletes the
// seal (standby.signal). That includes a promotion by hand.
func (s *supervisor) leave(state decide.State, invalid bool) (err error) {
	if !s.in.OtherStart() && !s.in.Empty() {
		err = s.member.seal()
	}
	if invalid {
		err = errors.Join(err, s.member.update(func(m *instance.Membership) { m.Invalid = true }))
	}
	return errors.Join(err, s.member.saw(state))
}

func (s *supervisor) passReloads(r *run) error {
	for {
		select {
		case <-r.ctx.Done():
			return nil
		case <-s.Reloads:
			r.Reload()
		}
	}
}

// checkRestart fails if the server would not come back from a restart.
func (s *supervisor) checkRestart(ctx context.Context, r *run) error {
	ctx, cancel := context.WithTimeout(ctx, roster.Stale)
	defer cancel()
	err := r.CheckConfig(ctx)
	if err == nil {
		r.Reload() // the login has to pass the new pg_hba.conf
		// A lack of WAL senders or slots is no reason to refuse, because adding them requires a restart.
		if login := s.checkLogin(ctx, r); instance.IsLoginRefused(login) {
			err = login
		}
	}
	if err != nil {
		return fmt.Errorf("it might not start again: %w", err)
	}
	return nil
}

// keptClaim holds the primary's claim while the primary restarts in place, for at most maxStall. It may be empty.
type keptClaim struct {
	writer *ledger.Writer
	expiry *time.Timer
}

func keepClaim(w *ledger.Writer) keptClaim { return keptClaim{w, time.AfterFunc(maxStall, w.Resign)} }

// take empties k, and returns its claim or nil.
func (k *keptClaim) take() *ledger.Writer {
	w := k.writer
	k.writer = nil
	if w == nil || !k.expiry.Stop() {
		return nil
	}
	return w
}

func (k *keptClaim) release() {
	if w := k.take(); w != nil {
		w.Resign()
	}
}
