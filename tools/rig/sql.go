package rig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A Step is something that a client does in a session.
type Step func(ctx context.Context, conn *pgx.Conn) error

// Connect opens a client's session, with settings beyond those of the URL.
func (s *Site) Connect(ctx context.Context, url string, settings map[string]string) (*pgx.Conn, error) {
	cfg, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	cfg.DialFunc = s.Dial
	maps.Copy(cfg.RuntimeParams, settings)
	cfg.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "WARNING" {
			earlier, _ := conn.CustomData()["warnings"].([]*pgconn.Notice)
			conn.CustomData()["warnings"] = append(earlier[max(0, len(earlier)-keptWarnings):], n)
		}
	}
	return pgx.ConnectConfig(ctx, cfg)
}

// Do runs the steps in a new session.
func (s *Site) Do(ctx context.Context, url string, steps ...Step) error {
	conn, err := s.Connect(ctx, url, nil)
	if err != nil {
		return err
	}
	defer HangUp(conn)
	return Steps(steps...)(ctx, conn)
}

// Await repeats Do until it succeeds.
func (s *Site) Await(ctx context.Context, url string, steps ...Step) error {
	return Retry(ctx, Patience, func(ctx context.Context) error { return s.Do(ctx, url, steps...) })
}

// Steps does one step after the other, until one fails.
func Steps(steps ...Step) Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for _, do := range steps {
			if err := do(ctx, conn); err != nil {
				return err
			}
		}
		return nil
	}
}

// Exec runs statements.
func Exec(statements ...string) Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for _, sql := range statements {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		return nil
	}
}

// Scan reads the only row of a query.
func Scan(query string, row ...any) Step {
	return func(ctx context.Context, conn *pgx.Conn) error { return conn.QueryRow(ctx, query).Scan(row...) }
}

// Holds fails unless a query returns true.
func Holds(query string) Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		var holds bool
		if err := conn.QueryRow(ctx, query).Scan(&holds); !holds {
			return errors.Join(fmt.Errorf("not true: %s", query), err)
		}
		return nil
	}
}

// Ignoring lets a step succeed if it is refused with one of the SQLSTATEs.
func (do Step) Ignoring(codes ...string) Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		if err := do(ctx, conn); !slices.Contains(codes, Code(err)) {
			return err
		}
		return nil
	}
}

// NoRows is a step that fails if one of the queries returns rows. Each row describes a problem.
func NoRows(queries ...string) Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for _, query := range queries {
			problems, err := Texts(ctx, conn, query)
			if err != nil {
				return err
			}
			if len(problems) > 0 {
				return errors.New(strings.Join(problems[:min(len(problems), 5)], "; ") + fmt.Sprintf(" (%d rows)", len(problems)))
			}
		}
		return nil
	}
}

// Texts runs a query with one column of text.
func Texts(ctx context.Context, conn *pgx.Conn, query string, args ...any) ([]string, error) {
	rows, err := conn.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

const keptWarnings = 1000

// Warnings returns the latest warnings that the session has received since the last call of Warnings or Warned.
func Warnings(conn *pgx.Conn) []*pgconn.Notice {
	data := conn.PgConn().CustomData()
	defer delete(data, "warnings")
	warnings, _ := data["warnings"].([]*pgconn.Notice)
	return warnings
}

// Warned reports whether Warnings returns any warning.
func Warned(conn *pgx.Conn) bool { return len(Warnings(conn)) > 0 }

// HangUp closes a session cleanly. An error only means that the connection was broken
// already.
func HangUp(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx)
}

// Code is the SQLSTATE of an error, or says how the session ended.
func Code(err error) string {
	var refused *pgconn.PgError
	switch {
	case errors.As(err, &refused):
		return refused.Code
	case pgconn.Timeout(err), errors.Is(err, net.ErrClosed):
		return "no answer"
	}
	return "broken"
}

// IsBug reports whether an error means a bug in WALLE.
func IsBug(err error) bool {
	code := Code(err)
	return code == "XX000" || code == "XX001" || code == "XX002"
}
