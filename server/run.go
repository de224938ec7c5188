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
	if err := n.open(ctx); err != nil {
		return n.closeAfter(ctx, err)
	}
	n.logLimits()
	log.Info("node serves", "node", n.self.Name, "sql", n.sqlAddr(), "peer", n.net.Addr(), "version", cfg.Version)
	n.notifyReady(ctx)
	select {
	case <-ctx.Done():
	case <-n.alive.Done():
		return n.closeAfter(ctx, context.Cause(n.alive))
	}
	log.Info("node stops", "node", n.self.Name)
	n.notifyStopping()
	return n.close()
}

// closeAfter closes a node whose start was ended by err or by the end of ctx, which is no
// error.
func (s *server) closeAfter(ctx context.Context, err error) error {
	var fatal *FatalError
	if errors.As(err, &fatal) {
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
