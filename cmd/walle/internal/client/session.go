package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/pghost"
)

// Session calls work with a new session, and retries as Mover.Do does. The error includes its DETAIL and HINT.
func (f Flags) Session(ctx context.Context, notice func(string), work func(*pgx.Conn) error) error {
	cfg, err := f.Config(once(notice))
	if err != nil {
		return err
	}
	m, err := NewMover(ctx, cfg, notice)
	if err != nil {
		return Explain(err)
	}
	defer m.End(ctx)
	return Explain(m.Do(ctx, func() error { return work(m.Conn) }))
}

// once wraps notice so that it drops a repeat of the previous notice. Each system relation in a query gives the same
// warning.
func once(notice func(string)) func(string) {
	var previous string
	return func(text string) {
		if notice != nil && text != previous {
			notice(text)
		}
		previous = text
	}
}

// ending says how a session has ended.
type ending int

const (
	finished    ending = iota // with a result, or an error that any node would give
	unreachable               // the session could not be opened
	lost                      // the node has failed, or a change of the stream has interrupted a read
)

func session(ctx context.Context, cfg *pgx.ConnConfig, work func(*pgx.Conn) error) (ending, error) {
	conn, err := Connect(ctx, cfg)
	switch code := Code(err); {
	case strings.HasPrefix(code, "28"), code == "3D000": // the login is refused
		return finished, err
	case err != nil:
		return unreachable, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	err = work(conn)
	if err != nil && (conn.IsClosed() || pghost.NodeFailed(err) || Code(err) == SerializationFailure) {
		return lost, err
	}
	return finished, err
}

// Resumption is work that only reads, and continues on another node if its own fails.
type Resumption struct {
	Endless bool // wait for the cluster without a limit, and end without an error when ctx ends
	Warn    func(string)
	Work    func(*pgx.Conn) error // is called again after each failure
}

const warnEvery = 10 * time.Second

// Resume runs r. If the first session cannot be opened, Resume fails at once. The error includes its DETAIL and HINT.
func (f Flags) Resume(ctx context.Context, r Resumption) error {
	cfg, err := f.Config(once(r.Warn))
	if err != nil {
		return err
	}
	delay := backoff.Delay{Min: 20 * time.Millisecond, Max: time.Second}
	var warned time.Time
	for attempt := 1; ; attempt++ {
		end, err := session(ctx, cfg, r.Work)
		switch {
		case ctx.Err() != nil && r.Endless:
			return nil
		case ctx.Err() != nil && err != nil:
			return errors.New("interrupted")
		case end == finished, end == unreachable && attempt == 1, !r.Endless && attempt > len(pghost.List(&cfg.Config)):
			return Explain(err)
		case time.Since(warned) > warnEvery:
			r.Warn(fmt.Sprint("connecting again: ", Explain(err)))
			warned = time.Now()
			delay.Reset()
		}
		// Try another host first, because a node that is cut off from its peers still accepts connections.
		cfg = Rotate(cfg)
		delay.Wait(ctx)
	}
}

// Rotate returns a copy of cfg in which the first host is the last.
func Rotate(cfg *pgx.ConnConfig) *pgx.ConnConfig {
	cfg = cfg.Copy()
	pghost.Rotate(&cfg.Config)
	return cfg
}

// Code returns the SQLSTATE of an error from the cluster, or "".
func Code(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pg.Code
	}
	return ""
}

// Objects returns the rows of a query as JSON objects.
func Objects(ctx context.Context, conn *pgx.Conn, query string, args ...any) ([]json.RawMessage, error) {
	rows, _ := conn.Query(ctx, "SELECT to_json(q) FROM ("+query+") AS q", args...) // CollectRows returns the error
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (json.RawMessage, error) {
		return slices.Clone(row.RawValues()[0]), nil
	})
}
