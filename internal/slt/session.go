package slt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// A Session is one connection to one node. Its methods are called by one goroutine at a time, except that Cancel may
// be called while Exec runs.
type Session interface {
	// Exec sends sql and returns the server's answer. Non-nil args are sent as untyped text parameters. An error
	// that the server reports is in the Result. The returned error means that there was no answer at all.
	Exec(ctx context.Context, sql string, args []*string) (Result, error)
	// AwaitNotice returns when a notice has come whose text matches, and forgets that notice.
	AwaitNotice(ctx context.Context, match *regexp.Regexp) error
	Cancel(ctx context.Context) error
	Close(ctx context.Context) error
}

// A Result is the answer to one statement: rows and tag, or an error.
type Result struct {
	Columns  int
	Rows     [][]*string // text format; nil is NULL
	Affected int64       // from the command tag
	Failed   bool
	Error    string // the text of the error if Failed is set, in the format that doc.go defines
}

// Protocol says how statements without parameters are sent.
type Protocol string

// The two protocols of PostgreSQL.
const (
	Simple   Protocol = "simple"
	Extended Protocol = "extended"
)

// A pgSession is a Session over pgconn.
type pgSession struct {
	conn     *pgconn.PgConn
	protocol Protocol

	mu      sync.Mutex
	notices []string           // received and not yet awaited; guarded by mu
	arrived context.CancelFunc // interrupts AwaitNotice at each notice; guarded by mu
}

// Open connects to the one node that dsn names.
func Open(ctx context.Context, dsn string, protocol Protocol) (Session, error) {
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	return OpenWith(protocol, func(onNotice pgconn.NoticeHandler) (*pgconn.PgConn, error) {
		cfg.OnNotice = onNotice
		return pgconn.ConnectConfig(ctx, cfg)
	})
}

// OpenWith returns a session on the connection that connect opens. That connection must pass its notices to onNotice.
func OpenWith(protocol Protocol, connect func(onNotice pgconn.NoticeHandler) (*pgconn.PgConn, error)) (Session, error) {
	s := &pgSession{protocol: protocol}
	conn, err := connect(func(_ *pgconn.PgConn, n *pgconn.Notice) { s.notice((*pgconn.PgError)(n)) })
	if err != nil {
		return nil, err
	}
	s.conn = conn
	return s, nil
}

// connectionLost begins the text of the error if a connection breaks.
const connectionLost = "08006: connection lost"

func (s *pgSession) Exec(ctx context.Context, sql string, args []*string) (Result, error) {
	last, err := s.send(ctx, sql, args)
	if err == nil {
		return Result{Columns: last.columns, Rows: last.rows, Affected: last.tag.RowsAffected()}, nil
	}
	if ctx.Err() != nil {
		return Result{}, fmt.Errorf("no answer: %w", context.Cause(ctx))
	}
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return Result{Failed: true, Error: errorText(pgErr)}, nil
	}
	return Result{Failed: true, Error: connectionLost + ": " + err.Error()}, nil
}

type answer struct {
	columns int
	rows    [][]*string
	tag     pgconn.CommandTag
}

// send returns the answer to the last statement of sql.
func (s *pgSession) send(ctx context.Context, sql string, args []*string) (answer, error) {
	if args == nil && s.protocol == Simple {
		var last answer
		multi := s.conn.Exec(ctx, sql)
		for multi.NextResult() {
			a, err := read(multi.ResultReader())
			if err != nil {
				return last, errors.Join(err, multi.Close())
			}
			last = a
		}
		return last, multi.Close()
	}
	params := make([][]byte, len(args))
	for i, a := range args {
		if a != nil {
			params[i] = []byte(*a)
		}
	}
	return read(s.conn.ExecParams(ctx, sql, params, nil, nil, nil))
}

func read(rr *pgconn.ResultReader) (answer, error) {
	a := answer{columns: len(rr.FieldDescriptions())}
	for rr.NextRow() {
		row := make([]*string, len(rr.Values()))
		for i, v := range rr.Values() {
			if v != nil {
				text := string(v)
				row[i] = &text
			}
		}
		a.rows = append(a.rows, row)
	}
	var err error
	a.tag, err = rr.Close()
	return a, err
}

func (s *pgSession) notice(n *pgconn.PgError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notices = append(s.notices, errorText(n))
	if s.arrived != nil {
		s.arrived()
	}
}

func (s *pgSession) AwaitNotice(ctx context.Context, match *regexp.Regexp) error {
	for {
		wait, interrupt := context.WithCancel(ctx)
		if s.take(match, interrupt) {
			interrupt()
			return nil
		}
		// The read ends when a notice has called interrupt, when ctx ends, or with the connection.
		err := s.conn.WaitForNotification(wait)
		interrupted := wait.Err() != nil && ctx.Err() == nil
		interrupt()
		if interrupted || err == nil {
			continue
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return fmt.Errorf("no notice like %s: %w; had %q", patternText(match), cmp.Or(context.Cause(ctx), err), s.notices)
	}
}

// take removes the first notice that matches. If none matches, it arranges for the next notice to call the function
// interrupt.
func (s *pgSession) take(match *regexp.Regexp, interrupt context.CancelFunc) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.notices, match.MatchString)
	if i < 0 {
		s.arrived = interrupt
		return false
	}
	s.notices = slices.Delete(s.notices, i, i+1)
	s.arrived = nil
	return true
}

func (s *pgSession) Cancel(ctx context.Context) error { return s.conn.CancelRequest(ctx) }

// Close also waits for pgconn, which cancels the statement in the background if Exec has given up on it.
func (s *pgSession) Close(ctx context.Context) error {
	err := s.conn.Close(ctx)
	select {
	case <-s.conn.CleanupDone():
	case <-ctx.Done():
	}
	return err
}

// errorText is the form in which scripts see errors and notices.
func errorText(e *pgconn.PgError) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s", e.Code, e.Message)
	if e.Detail != "" {
		fmt.Fprintf(&b, "\nDETAIL: %s", e.Detail)
	}
	if e.Hint != "" {
		fmt.Fprintf(&b, "\nHINT: %s", e.Hint)
	}
	if e.Position != 0 {
		fmt.Fprintf(&b, "\nPOSITION: %d", e.Position)
	}
	// WALLE sends its facts in this field, whereas PostgreSQL sends the name of a type.
	if strings.Contains(e.DataTypeName, "=") {
		fmt.Fprintf(&b, "\nFACTS: %s", e.DataTypeName)
	}
	return b.String()
}
