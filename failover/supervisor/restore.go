package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
)

// Restore fills an empty instance with the database as it was at the given time, or as it is now if that time is zero.
// The result is an ordinary data directory that was shut down cleanly. It only reads the ledger, and never logs in to
// the database. It returns the names of the configuration files that the backup lacks.
func Restore(ctx context.Context, in *instance.Instance, l *ledger.Ledger, until time.Time) (supplied []string, err error) {
	if !in.Empty() {
		return nil, in.Refuse(errors.New("it is not empty"))
	}
	// For an empty directory, this call deletes the Membership that an earlier directory has left.
	if _, err := in.Membership(); err != nil {
		return nil, err
	}
	past, backups, err := l.Until(ctx, until, time.Now())
	if err != nil {
		return nil, err
	}
	state, err := past.State(ctx)
	if err != nil {
		return nil, err
	}
	in.Programs = in.Programs.For(ctx, state.Major)
	if _, err := decide.Join(state, decide.Directory{Empty: true}, in.Programs.Major); err != nil {
		return nil, err
	}
	if err := unpack(ctx, in, past, backups); err != nil {
		return nil, err
	}
	if supplied, err = in.Draft().SupplyConfig(); err != nil {
		return nil, err
	}
	if err := replay(ctx, in.Draft(), past, state); err != nil {
		return nil, err
	}
	if err := in.Draft().Detach(ctx); err != nil {
		return nil, err
	}
	_, err = in.Install(ctx)
	return supplied, err
}

// replay runs a server in draft, the temporary directory with the unpacked backup. It replays all WAL of the ledger
// past, and promotes the server. It restarts the server if the WAL raises a setting such as max_connections.
func replay(ctx context.Context, draft *instance.Instance, past *ledger.Ledger, state decide.State) error {
	cleanUp, err := draft.Isolate()
	defer cleanUp()
	if err != nil {
		return err
	}
	for {
		r, err := startRun(ctx, draft, past, state)
		if err != nil {
			return err
		}
		if err := r.close(finish(ctx, r, state)); err == nil || len(r.Outgrown(ctx)) == 0 {
			return err
		}
	}
}

func finish(ctx context.Context, r *run, state decide.State) error {
	alive, cancel := either(ctx, r.ctx)
	defer cancel()
	if err := poll(alive, pollServer, func() (bool, error) { return r.fed.Replayed() > 0, nil }); err != nil {
		return err
	}
	replayed, err := r.catchUp(alive, state)
	if err != nil {
		return err
	}
	if _, err := r.promote(alive, state.Reserve(), replayed); err != nil {
		return err
	}
	return r.Shutdown(ctx)
}
