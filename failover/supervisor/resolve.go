package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
)

var errRunning = errors.New("PostgreSQL is running in it: stop that first")

// UseStream ends a Conflict by moving the directory aside, so that the next start clones the stream's database. It returns
// where the directory is now.
func UseStream(ctx context.Context, in *instance.Instance, l *ledger.Ledger) (aside string, err error) {
	if in.Running(ctx) {
		return "", in.Refuse(errRunning)
	}
	state, err := l.State(ctx)
	if err == nil {
		_, err = l.Restorable(ctx, state, time.Time{})
	}
	if err != nil {
		return "", fmt.Errorf("the stream cannot replace the directory: %w", err)
	}
	return in.MoveAside()
}

// UseDirectory ends a Conflict by setting the ledger aside, and beginning a new one with the directory. Appending the
// directory's WAL to the present ledger would not work: that WAL may not continue the ledger's, and with wal_level =
// minimal it lacks changes. UseDirectory returns the new name of the former ledger, or "" if that ledger was empty.
func UseDirectory(ctx context.Context, c *client.Client, in *instance.Instance, cfg Config) (aside string, err error) {
	if in.Running(ctx) {
		return "", in.Refuse(errRunning)
	}
	dir, err := in.InspectFiles(ctx)
	if err != nil {
		return "", err
	}
	if _, err := decide.Join(decide.State{}, dir, in.Programs.Major); err != nil {
		return "", in.Refuse(err)
	}
	if err := in.CheckAdoption(cfg.EmptyUnlogged); err != nil {
		return "", err
	}
	if aside, err = setAside(ctx, c, cfg); err != nil {
		return "", err
	}
	if err := in.SetMembership(instance.Membership{}); err != nil {
		return aside, err
	}
	s, err := newSupervisor(c, in, cfg)
	if err != nil {
		return aside, err
	}
	// Begin the new stream now, and not at the next start. While the stream is empty, a machine without a directory
	// could create an empty database in it.
	w, err := s.ledger.TryClaim(ctx)
	if err != nil {
		return aside, err
	}
	defer w.Resign()
	if !w.State().Empty() {
		return aside, errors.New("another server has just created a database: stop it, and repeat this command")
	}
	return aside, s.found(ctx, w)
}

// setAside renames the streams, unless they have a running primary.
func setAside(ctx context.Context, c *client.Client, cfg Config) (string, error) {
	if err := ledger.New(c, cfg.Stream, client.Position{}).Prepare(ctx); err != nil && !errors.Is(err, client.ErrTrimmed) {
		return "", err
	}
	return cfg.Admin.SetAside(ctx)
}
