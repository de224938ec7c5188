package server

import (
	"context"
	"errors"
	"log/slog"
)

// Run runs a node until ctx ends, the cluster refuses it, or its storage fails. cfg must be valid.
func Run(ctx context.Context, cfg Config, log *slog.Logger) error {
	n := newServer(cfg, log)
	defer limitMemory(n.memory, log)()
	ending, end := context.WithCancel(ctx)
	defer end()
	defer context.AfterFunc(n.alive, end)()
	err := stopWithin(ending, cfg.Drain+stopGrace, log, func() error { return n.run(ctx) })
	if errors.Is(err, errStopHangs) {
		return errors.Join(context.Cause(n.alive), err)
	}
	return err
}

func (s *server) run(ctx context.Context) error {
	if err := s.open(ctx); err != nil {
		return s.closeAfter(ctx, err)
	}
	s.logLimits()
	s.log.Info("node serves", "node", s.self.Name, "sql", s.sqlAddr(), "peer", s.net.Addr(), "version", s.cfg.Version)
	s.notifyReady(ctx)
	select {
	case <-ctx.Done():
	case <-s.alive.Done():
		return s.closeAfter(ctx, context.Cause(s.alive))
	}
	s.log.Info("node stops", "node", s.self.Name)
	s.notifyStopping()
	return s.close()
}

// closeAfter closes a node that err has stopped, and returns err together with any error from closing. If ctx has
// ended, err is dropped: a requested stop is not an error. After a *FatalError, nothing is closed.
func (s *server) closeAfter(ctx context.Context, err error) error {
	if _, ok := errors.AsType[*FatalError](err); ok {
		return err
	}
	if ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, s.close())
}

// FatalError is a failure that ends the process. Nothing is closed after it, because an
// operation on a failed disk may never return.
type FatalError struct{ err error }

func (e *FatalError) Error() string { return "fatal: " + e.err.Error() }
func (e *FatalError) Unwrap() error { return e.err }
