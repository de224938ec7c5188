// Package supervisor runs one server of a PostgreSQL database whose WAL is in a stream.
//
//	       ┌─ found, offer, rewind or clone ─┐                              join.go, repair.go
//	       ▼                                 │
//	──► inspect the directory ───────────────┘
//	       ▲      │ it has no WAL that the stream lacks
//	       │      ▼
//	       ├── standby, fed from the stream                                 run.go, serve.go, standby.go
//	       │      │ it has the claim, and has replayed every record
//	       │      ▼
//	       └── primary of a new timeline                                    primary.go, ship.go
//
// Every failure stops the server and leads back to the inspection, so that a crash needs no path of its own. While
// WALLE does not answer, the inspection waits, and the server runs without a feed (unfed.go). Package decide makes
// the decisions. P1 to P12 are the rules in docs/internals/postgres.md.
//
// To test it: go test ./failover/supervisor
package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/quote"
)

// Config describes a supervisor.
type Config struct {
	Stream string
	Name   string // the name of this server
	// The host at which other servers reach this one; if empty, it is derived from listen_addresses.
	Host            string
	Priority        int // see decide.Standby
	Lease           time.Duration
	BackupEvery     time.Duration
	Keep            time.Duration // how far back a restore can go
	KeepArchived    time.Duration // replaces Keep if both streams are archived; zero is for ever
	EmptyUnlogged   bool          // unlogged tables are accepted
	ShowUnconfirmed bool          // see decide.Readable
	Admin           ledger.Admin
	Reloads         <-chan os.Signal
	Checks          net.Listener // for HTTP; may be nil
	Log             *slog.Logger
}

type supervisor struct {
	Config
	in     *instance.Instance
	ledger *ledger.Ledger
	status *status
	member *member

	kept     keptClaim     // belongs to the goroutine of Run
	spooling chan struct{} // see withSpool
	loggedIn atomic.Bool   // the flags for the login have worked once
}

func newSupervisor(c *client.Client, in *instance.Instance, cfg Config) (*supervisor, error) {
	m, err := in.Membership()
	l := ledger.New(c, cfg.Stream, m.Seen)
	return &supervisor{
		Config: cfg, in: in, ledger: l, status: newStatus(cfg), member: &member{in: in, ledger: l, now: m},
		spooling: make(chan struct{}, 1),
	}, err
}

// Conflict is an error after which the operator has to choose between UseDirectory and UseStream.
type Conflict struct{ error }

// The pause after a failure doubles between these limits.
const (
	minPause = 100 * time.Millisecond
	maxPause = 10 * time.Second
)

// Run supervises an instance until ctx ends, or until an error that needs an operator.
func Run(ctx context.Context, c *client.Client, in *instance.Instance, cfg Config) error {
	s, err := newSupervisor(c, in, cfg)
	if err != nil {
		return err
	}
	var background sync.WaitGroup
	defer background.Wait()
	if cfg.Checks != nil {
		checks := &http.Server{Handler: s.status, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute}
		defer checks.Close()
		background.Go(func() { _ = checks.Serve(cfg.Checks) })
	}
	err = s.supervise(ctx, roster.New(c, cfg.Stream))
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, client.ErrDiverged):
		return Conflict{fmt.Errorf("%w\n%s may have commits that the stream has lost", err, in.Data)}
	case errors.Is(err, client.ErrTrimmed):
		return Conflict{fmt.Errorf("%w\nOnly walle postgres may trim this stream. If a primary runs, wait for its next base backup", err)}
	case errors.Is(err, decide.ErrAltered), errors.Is(err, decide.ErrMismatch):
		return Conflict{err}
	}
	return err
}

func (s *supervisor) supervise(ctx context.Context, r roster.Roster) error {
	if err := s.awaitCluster(ctx, s.prepare); err != nil {
		return err
	}
	if err := r.Prepare(ctx); err != nil {
		return err
	}
	if s.Admin.IsUnlimited(ctx, r.Stream()) { // walle restore usually leaves its retention out
		s.Log.Warn("the servers' stream has no retention, so it grows without limit", "stream", r.Stream(),
			"hint", fmt.Sprintf("Run ALTER STREAM %s SET (retention = '1h')", quote.Name(r.Stream())))
	}
	defer s.status.exchange(r)()
	defer s.kept.release()
	_, stop := beside(ctx, s.keepResuming)
	defer stop()
	for pause := (backoff.Delay{Min: minPause, Max: maxPause}); ; {
		began := time.Now()
		err := s.step(ctx)
		if ctx.Err() != nil || needsOperator(err) {
			return err
		}
		s.status.setRole(roster.Starting)
		if err == nil || time.Since(began) > maxPause {
			pause.Reset()
		}
		if err != nil {
			s.kept.release()
			s.status.warnOf(aboutServer, err)
			pause.Wait(ctx)
		}
	}
}

// prepare makes sure that the ledger's streams exist, and that their options fit.
func (s *supervisor) prepare(ctx context.Context) error {
	if err := s.ledger.Prepare(ctx); err != nil {
		return err
	}
	return s.checkOptions(ctx)
}

// checkOptions checks the streams' retention and service. Like package client, it retries until the cluster
// answers. A server that exited instead would be missing at the next failover.
func (s *supervisor) checkOptions(ctx context.Context) error {
	for pause := (backoff.Delay{Min: minPause, Max: maxPause}); ; {
		err := s.Admin.CheckRetention(ctx)
		if err == nil {
			err = s.Admin.CheckService(ctx)
		}
		if err == nil || errors.Is(err, ledger.ErrRetention) || errors.Is(err, ledger.ErrOtherService) {
			return err
		}
		s.Log.Warn("waiting for WALLE", "error", err)
		if !pause.Wait(ctx) {
			return ctx.Err()
		}
	}
}

func needsOperator(err error) bool {
	_, refused := errors.AsType[instance.Refusal](err)
	return refused || errors.Is(err, client.ErrDiverged) || errors.Is(err, ledger.ErrForeign)
}

// sleep waits, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// poll calls done until it returns true or an error.
func poll(ctx context.Context, every time.Duration, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if !sleep(ctx, every) {
			return context.Cause(ctx)
		}
	}
}

// either returns a context that ends as soon as one of the two given contexts ends.
func either(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() { stop(); cancel(nil) }
}

// beside runs a task in the background. The returned context ends when the task does, with the task's error as its
// cause. stop cancels the context, and waits for the task.
func beside(ctx context.Context, task func(context.Context) error) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	running.Go(func() { cancel(task(ctx)) })
	return ctx, func() { cancel(nil); running.Wait() }
}

// until calls the function done in the background, at the given interval. When that function returns true, the
// returned context ends, with the given error as its cause.
func until(ctx context.Context, every time.Duration, why error, done func(context.Context) bool) (_ context.Context, stop func()) {
	return beside(ctx, func(ctx context.Context) error {
		for sleep(ctx, every) && !done(ctx) {
		}
		return why
	})
}
