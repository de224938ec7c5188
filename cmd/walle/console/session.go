package console

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// session is a connection that one request has to itself. It notes its statements and the node's warnings, which the
// panel shows.
type session struct {
	Node, Role string
	Statements []string
	Notices    []string
	Lagging    bool // no node reaches a majority, so the session reads only what its own node knows

	pool    *pool
	address string
	conn    *pgx.Conn
	spoiled bool // the user's SQL may have changed the session's settings, so the connection must not be reused
}

const (
	sessionKey    = "session" // in the connection's CustomData
	maxStatements = 6         // the most statements that a panel shows
	maxNotices    = 10
	closeTimeout  = time.Second
)

// begin starts a session on a connection, and closes the connection if that fails. The session reads locally, so the
// system relations use the node's own catalog and do not wait for a majority.
func (p *pool) begin(ctx context.Context, address string, conn *pgx.Conn) (*session, error) {
	s := &session{pool: p, address: address, conn: conn}
	conn.PgConn().CustomData()[sessionKey] = s
	const sql = "SELECT current_setting('walle.node'), current_user, set_config('read_consistency', 'local', false)"
	if err := conn.QueryRow(ctx, sql).Scan(&s.Node, &s.Role, nil); err != nil {
		closeConn(conn)
		return nil, err
	}
	return s, nil
}

// setConsistency returns the statement that sets the consistency for a transaction's reads of streams.
func (s *session) setConsistency() string {
	if s.Lagging {
		return "SET LOCAL read_consistency = 'recent'"
	}
	return "SET LOCAL read_consistency = 'default'"
}

func collectNotice(conn *pgconn.PgConn, n *pgconn.Notice) {
	s, ok := conn.CustomData()[sessionKey].(*session)
	if ok && len(s.Notices) < maxNotices && !slices.Contains(s.Notices, n.Message) {
		s.Notices = append(s.Notices, n.Message)
	}
}

// release returns the connection to the pool, or closes it.
func (s *session) release() {
	conn := s.conn.PgConn()
	delete(conn.CustomData(), sessionKey)
	reusable := !s.spoiled && !conn.IsClosed() && !conn.IsBusy()
	if reusable && conn.TxStatus() != 'I' {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		reusable = s.exec(ctx, "ROLLBACK") == nil
	}
	if !reusable || !s.pool.keep(s.address, s.conn) {
		closeConn(s.conn)
	}
}

func closeConn(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}

// exec runs statements of the console's own that the panel does not show.
func (s *session) exec(ctx context.Context, sql string) error {
	return s.conn.PgConn().Exec(ctx, sql).Close()
}

func (s *session) note(sql string) string {
	if len(s.Statements) < maxStatements {
		s.Statements = append(s.Statements, sql)
	}
	return sql
}

// selectAll returns the rows of a query as structs, whose exported fields take the columns in order.
func selectAll[T any](ctx context.Context, s *session, sql string) ([]T, error) {
	rows, _ := s.conn.Query(ctx, s.note(sql)) // the rows have the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

// eachRow passes the rows of a query to visit, as text with nil for null. A row is valid only during the call.
func (s *session) eachRow(ctx context.Context, sql string, visit func([][]byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows := s.conn.PgConn().ExecParams(ctx, s.note(sql), nil, nil, nil, nil)
	for rows.NextRow() {
		if err := visit(rows.Values()); err != nil {
			s.spoiled = true
			cancel() // otherwise Close would read all remaining rows
			_, _ = rows.Close()
			return err
		}
	}
	_, err := rows.Close()
	return err
}

// literal quotes a text for SQL. Statements have literals instead of parameters, so that users can copy and run them.
// Doubling the quotes is enough, because a node cannot turn standard_conforming_strings off, and servePanel refuses
// NUL.
func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

func literals(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = literal(text)
	}
	return "ARRAY[" + strings.Join(quoted, ", ") + "]::text[]"
}

func identifier(name string) string { return pgx.Identifier{name}.Sanitize() }
