package lead

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/exit"
)

var (
	errNotRenewed = errors.New("the lease could not be renewed in time")
	errSuspended  = errors.New("it was suspended for longer than the lease")
)

// supervisor decides when the family (the user's command and its descendants) gets SIGTERM and SIGKILL.
//
//	renewal ├──────────── valid_ms ────────────┤ a quarter of the lease ┤ another machine may start
//	                      TERM ├── grace ──┤ KILL
type supervisor struct {
	claim    *walle.Claim
	guard    *guard
	family   *family
	terminal *terminal
	grace    time.Duration
	margin   time.Duration // the time that SIGKILL needs to take effect

	killAt      time.Time
	terminated  error     // why the family got SIGTERM, if it has
	signalled   bool      // the user has asked the command to end
	suspendedAt time.Time // zero unless a signal has stopped the command

	ended     bool
	code      int       // the command's exit code, once it has ended
	leaveBy   time.Time // the deadline for processes that outlive the command, such as those of a shell script
	childless bool      // the guard has no children left
}

func newSupervisor(claim *walle.Claim, g *guard, t *terminal, grace time.Duration) *supervisor {
	return &supervisor{
		claim: claim, guard: g, family: g.family, terminal: t,
		grace: cmp.Or(grace, claim.Lease()/4), margin: min(claim.Lease()/40, 100*time.Millisecond),
	}
}

// run starts the command, and returns when it is time to kill what is left of its family.
func (s *supervisor) run(argv, env []string, signals <-chan os.Signal) error {
	foreground := s.terminal.attach(s.family)
	s.claim.SetGrace(s.grace + s.margin)
	left := s.claim.Remaining() - s.margin
	s.killAt = time.Now().Add(left)
	if err := s.guard.start(order{After: left, Argv: argv, Env: env, Foreground: foreground}); err != nil {
		return err
	}
	// Timers stop while the machine is suspended, so the lease is polled.
	tick := time.NewTicker(s.margin)
	defer tick.Stop()
	for lost := s.claim.Context().Done(); !s.isOver(); {
		s.enforceLease()
		s.guard.arm(until(s.killAt))
		select {
		case <-tick.C:
			s.terminal.poll()
		case <-lost:
			lost = nil
		case sig := <-signals:
			s.forward(sig.(syscall.Signal))
		case sig := <-s.terminal.signals:
			s.enforceLease() // check the lease before a suspended command continues
			s.terminal.handle(sig.(syscall.Signal))
		case r, ok := <-s.guard.reports:
			if !ok {
				s.enforceLease() // the guard also exits after it has acted on an expired lease
				s.terminate(ErrNoGuard)
				return s.outcome()
			}
			s.observe(r)
		}
	}
	return s.outcome()
}

func (s *supervisor) isOver() bool {
	return s.ended && (until(s.leaveBy) <= 0 || until(s.killAt) <= 0 || s.childless && s.family.groupIsEmpty())
}

func (s *supervisor) forward(sig syscall.Signal) {
	s.family.signalGroup(sig)
	if sig != syscall.SIGUSR1 && sig != syscall.SIGUSR2 {
		s.signalled = true
		s.family.signalGroup(syscall.SIGCONT) // in case it is stopped
	}
}

func (s *supervisor) observe(r report) {
	switch {
	case r.Childless:
		s.childless = true
	case hasEnded(r.Status):
		s.commandEnded(r.Status)
	case stopSignal(r.Status) != 0:
		s.suspendedAt = time.Now()
		s.terminal.commandStopped(stopSignal(r.Status), until(s.killAt))
	default:
		s.suspendedAt = time.Time{}
	}
}

func (s *supervisor) commandEnded(status syscall.WaitStatus) {
	s.ended, s.code, s.suspendedAt = true, status.ExitStatus(), time.Time{}
	if status.Signaled() {
		s.code = exitSignal + int(status.Signal())
		s.terminal.commandKilled(status.Signal(), s.signalled)
	}
	if s.signalled && s.terminated == nil {
		s.family.signalStrays(syscall.SIGTERM) // the user's signal has reached only the group
	}
	if s.signalled || s.terminated != nil {
		s.leaveBy = time.Now().Add(s.grace)
	}
}

func (s *supervisor) enforceLease() {
	// If the claim was taken by force, keep the old killAt. The claim is gone, but its successor waits for the rest of
	// the lease.
	if left := s.claim.Remaining(); s.terminated == nil && s.claim.Context().Err() == nil {
		s.killAt = time.Now().Add(left - s.margin)
	}
	if until(s.killAt) <= s.grace || s.claim.Context().Err() != nil {
		s.terminate(errNotRenewed)
	}
	if !s.suspendedAt.IsZero() && time.Since(s.suspendedAt) > s.claim.Lease() {
		s.terminate(errSuspended)
	}
	if until(s.killAt) <= 0 {
		s.family.signal(syscall.SIGKILL)
	}
}

// terminate sends SIGTERM and begins the grace period, unless it has done so before.
func (s *supervisor) terminate(why error) {
	if s.terminated != nil {
		return
	}
	s.terminated, s.killAt = why, time.Now().Add(min(until(s.killAt), s.grace))
	if until(s.killAt) > 0 {
		s.family.signal(syscall.SIGTERM)
		s.family.signal(syscall.SIGCONT) // in case it is stopped
	}
}

func (s *supervisor) outcome() error {
	switch {
	case s.terminated != nil || until(s.killAt) <= 0:
		why := cmp.Or(context.Cause(s.claim.Context()), s.terminated, errNotRenewed)
		return &exit.Error{Code: exitLost, Err: fmt.Errorf("the command was stopped: %w", why)}
	case s.code != 0:
		return &exit.Error{Code: s.code}
	}
	return nil
}

// until is time.Until, but also checks the wall clock, which keeps running while the machine is suspended.
func until(t time.Time) time.Duration { return min(time.Until(t), time.Until(t.Round(0))) }
