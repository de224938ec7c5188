package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/instance"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/failover/wal"
)

// clone replaces the directory with a base backup.
func (s *supervisor) clone(ctx context.Context) error {
	s.status.setRole(roster.Cloning)
	var backups []decide.Backup
	err := poll(ctx, pollStream, func() (bool, error) {
		state, err := s.ledger.State(ctx)
		if err != nil {
			return false, err
		}
		if backups, err = s.ledger.Restorable(ctx, state, time.Time{}); errors.Is(err, ledger.ErrNoBackup) {
			s.status.warnOf(aboutServer, err)
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return err
	}
	if err := unpack(ctx, s.in, s.ledger, backups); err != nil {
		return err
	}
	if err := s.member.giveUp(ctx); err != nil {
		return err
	}
	aside, err := s.in.Install(ctx)
	if aside != "" {
		s.Log.Warn("moved the previous data directory aside; delete it when you no longer need it", "path", aside)
	}
	if err != nil {
		return err
	}
	return s.member.seal()
}

// unpack extracts the newest intact backup into the instance's draft, the temporary directory that Install later
// renames into place.
func unpack(ctx context.Context, in *instance.Instance, l *ledger.Ledger, backups []decide.Backup) error {
	err := ledger.ErrNoBackup
	for _, b := range slices.Backward(backups) {
		if err = in.Unpack(func(out io.Writer) error { return l.Download(ctx, b, out) }); err == nil {
			return nil
		}
	}
	// Do not wrap err. It may report a trim or a divergence in the stream of backups, and callers would think that it
	// concerns the stream of WAL.
	return fmt.Errorf("unpack a base backup: %v", err)
}

// rewind undoes the WAL that the stream lacks. The directory is invalid until that has succeeded, so after any failure
// it is cloned.
func (s *supervisor) rewind(ctx context.Context) error {
	s.status.setRole(roster.Rewinding)
	primary, state, err := s.awaitPrimary(ctx)
	if err == nil {
		defer primary.Close(ctx)
	} else if ctx.Err() != nil || needsOperator(err) {
		return err
	}
	if err := s.member.giveUp(ctx); err != nil {
		return err
	}
	if err == nil {
		err = s.duringTimeline(ctx, state.Timeline(), func(ctx context.Context) error { return s.rewindTo(ctx, primary, state) })
	}
	if err != nil {
		return fmt.Errorf("cannot rewind, so the directory will be cloned: %w", err)
	}
	return s.member.seal()
}

// awaitPrimary connects to the primary. It gives up after a while, since this may be the only server left.
func (s *supervisor) awaitPrimary(ctx context.Context) (conn *pgconn.PgConn, state decide.State, err error) {
	patience := 10*time.Second + 3*s.Lease
	err = poll(ctx, pollStream, func() (bool, error) {
		if state, err = s.ledger.State(ctx); err != nil {
			return false, err
		}
		began := time.Now() // the time without WALLE does not count
		err := s.duringTimeline(ctx, state.Timeline(), func(ctx context.Context) (err error) {
			conn, err = s.connectPrimary(ctx, state)
			return err
		})
		patience -= time.Since(began) + pollStream
		if err == nil || patience < 0 || instance.IsLoginRefused(err) {
			return true, err
		}
		return false, nil
	})
	return conn, state, err
}

// connectPrimary also makes a checkpoint, from which pg_rewind learns the primary's timeline.
func (s *supervisor) connectPrimary(ctx context.Context, state decide.State) (*pgconn.PgConn, error) {
	if state.Primary == "" {
		return nil, errors.New("no server has been promoted yet")
	}
	conn, err := s.in.ConnectTo(ctx, state.Primary)
	if err != nil {
		return nil, err
	}
	results, err := conn.Exec(ctx, fmt.Sprintf(`CHECKPOINT; SELECT 1 FROM pg_control_checkpoint(), pg_control_system()
		WHERE timeline_id = %d AND system_identifier = %d AND NOT pg_is_in_recovery()`,
		state.Timeline(), int64(state.SystemID))).ReadAll()
	if err == nil && len(results[1].Rows) == 0 {
		err = fmt.Errorf("%s is not the primary", state.Primary)
	}
	if err != nil {
		_ = conn.Close(ctx)
	}
	return conn, err
}

// rewindTo runs pg_rewind. That program copies pages and WAL which the primary may not have shipped yet. So the
// result is accepted only once a later record of the same timeline is in the stream (P3).
func (s *supervisor) rewindTo(ctx context.Context, primary *pgconn.PgConn, state decide.State) error {
	if err := s.in.Rewind(ctx, state.Primary, primary); err != nil {
		return err
	}
	if err := s.in.WAL(state.SegmentSize).EraseAbandoned(state.History); err != nil {
		return err
	}
	results, err := primary.Exec(ctx, "SELECT pg_logical_emit_message(true, 'walle', '')").ReadAll()
	if err != nil {
		return err
	}
	later, err := wal.ParsePosition(string(results[0].Rows[0][0]))
	if err != nil {
		return err
	}
	return poll(ctx, pollStream, func() (bool, error) {
		now, err := s.ledger.State(ctx)
		return now.EndOf(state.Timeline()) >= later, err
	})
}

// duringTimeline calls work, and cancels it if the timeline ends: its primary may never answer again.
func (s *supervisor) duringTimeline(ctx context.Context, t wal.Timeline, work func(context.Context) error) error {
	ctx, stop := until(ctx, time.Second, context.Canceled, func(ctx context.Context) bool {
		now, err := s.ledger.State(ctx)
		return err == nil && now.Timeline() != t
	})
	defer stop()
	return work(ctx)
}
