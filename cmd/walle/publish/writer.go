package publish

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/internal/client"
)

// writer appends the rows of the command, and keeps their receipt.
type writer struct {
	appender.Appender
	claimant appender.Claimant
	wait     time.Duration // how long each session waits for another writer to leave
	target   *target
	streamID int64  // the stream's id, as the first session has found it
	inDoubt  *group // a group whose COMMIT got no answer
	done     receipt
}

// newWriter connects, and finds the stream. It does not claim the stream yet.
func newWriter(ctx context.Context, cfg *pgx.ConnConfig, name string, wait time.Duration, warn func(string)) (*writer, error) {
	w := &writer{claimant: appender.Claimant{Name: "walle append"}, wait: wait, done: receipt{Stream: name}}
	w.Config, w.Stream.Name = cfg.Copy(), name
	w.Transient = []string{"40001", "55000"} // a new term has begun, or the node ended the claim. A fenced writer stops
	w.Warn = func(err error) {
		// Drop the HINT, which would tell the user to do what the writer is already doing.
		cause, _, _ := strings.Cut(client.Explain(err).Error(), "\n")
		warn("connecting again: " + cause)
	}
	w.Config.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		if n.Code != "WA001" { // the next append fails with the same message
			cfg.OnNotice(conn, n)
		}
	}
	err := w.Retry(ctx, func() (_ bool, err error) {
		if err = w.Connect(ctx); err == nil {
			w.target, err = findTarget(ctx, w.Conn, name)
		}
		return false, err
	})
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// start makes the writer ready for its first rows.
func (w *writer) start(ctx context.Context) error {
	return w.Retry(ctx, func() (bool, error) {
		if w.Conn.IsClosed() {
			if err := w.Connect(ctx); err != nil {
				return false, err
			}
		}
		return false, w.enter(ctx)
	})
}

// enter makes a new session ready to continue where the previous one has stopped.
func (w *writer) enter(ctx context.Context) error {
	if _, err := w.Conn.Exec(ctx, fmt.Sprintf("SET lock_timeout = %d", w.wait.Milliseconds())); err != nil {
		return err
	}
	switch err := w.Enter(ctx, &w.claimant, w.wait >= time.Millisecond); {
	case err != nil:
		return err
	case w.streamID != 0 && w.Stream.ID != w.streamID:
		return fmt.Errorf("the name %q has passed to another stream", w.target.name)
	case !w.Stream.Shared && w.Stream.Tail < w.done.Last:
		return fmt.Errorf("a recovery of stream %q has dropped the entries after %d", w.target.name, w.Stream.Tail)
	}
	w.streamID = w.Stream.ID
	return nil
}

// insert appends rows atomically and exactly once. If ctx ends, it still waits for the answer to what it has sent.
// After an error the rows are not in the stream, unless the error says that the outcome is unknown.
func (w *writer) insert(ctx context.Context, rows []row) error {
	err := w.Retry(ctx, func() (bool, error) { return false, w.try(ctx, rows) })
	if err != nil && w.inDoubt != nil {
		return fmt.Errorf("the outcome is unknown, so check with walle tail before you append again: %w", err)
	}
	return err
}

func (w *writer) try(ctx context.Context, rows []row) error {
	if w.Conn.IsClosed() {
		if err := w.Connect(ctx); err != nil {
			return err
		}
		if err := w.enter(ctx); err != nil {
			return err
		}
	}
	if g := w.inDoubt; g != nil {
		found, err := w.find(ctx, g)
		if err != nil {
			return err
		}
		w.inDoubt = nil
		if found {
			w.done.add(*g)
			return nil
		}
	}
	patient := context.WithoutCancel(ctx)
	g, err := w.stage(patient, rows)
	switch {
	case err != nil:
		return err
	case w.Stream.Shared:
		g.last, err = w.CommitShared(patient)
	default:
		err = w.Commit(patient)
	}
	if err == nil {
		w.done.add(g)
	} else if !appender.IsRefusal(err) {
		w.inDoubt = &g
	}
	return err
}
