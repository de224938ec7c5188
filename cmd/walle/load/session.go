package load

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/client"
)

// session is a connection that has claimed the stream.
type session struct {
	conn    *pgx.Conn
	stream  string // quoted for SQL
	created time.Time
	tail    int64 // the last entry when it was claimed
}

func openSession(ctx context.Context, cfg *pgx.ConnConfig, stream string) (*session, error) {
	conn, err := pgx.ConnectConfig(ctx, client.ForWriter(cfg))
	if err != nil {
		return nil, err
	}
	s := &session{conn: conn, stream: pgx.Identifier{stream}.Sanitize()}
	rows, _ := conn.Query(ctx, "CLAIM STREAM "+s.stream+" WITH (writer = 'walle load')")
	claims, err := pgx.CollectRows(rows, pgx.RowToMap)
	if err == nil {
		s.tail = claims[0]["tail_entry_id"].(int64)
		err = conn.QueryRow(ctx, "SELECT created_at FROM walle.streams WHERE name = $1", stream).Scan(&s.created)
	}
	if err != nil {
		s.close()
		var told *pgconn.PgError
		if errors.As(err, &told) && told.Code == "42P01" {
			told.Hint = "Make it first: CREATE STREAM " + s.stream
		}
		return nil, err
	}
	return s, nil
}

// close closes the session cleanly, which releases the claim.
func (s *session) close() {
	ctx, cancel := context.WithTimeout(context.Background(), client.Timeout)
	defer cancel()
	_ = s.conn.Close(ctx)
}

// append appends lines as the entries from first on.
func (s *session) append(ctx context.Context, b batch, first int64) error {
	b.number(first)
	_, err := s.conn.PgConn().CopyFrom(ctx, b.input(), "COPY "+s.stream+" (entry_id, data) FROM STDIN (FORMAT binary)")
	return err
}

// equal returns how many of the lines equal the entries from first on, up to the stream's
// tail. Trimmed entries cannot be compared, and count as equal.
func (s *session) equal(ctx context.Context, b batch, first int64) (n, trimmed int, err error) {
	var kept int64
	if err := s.conn.QueryRow(ctx, "SELECT coalesce(min(entry_id), $1) FROM "+s.stream, s.tail+1).Scan(&kept); err != nil {
		return 0, 0, err
	}
	for ; first < kept && b.lines > 0; b.drop() {
		first++
		trimmed++
	}
	rows, err := s.conn.Query(ctx, "SELECT data FROM "+s.stream+" WHERE entry_id >= $1 AND entry_id < $2 ORDER BY entry_id",
		first, min(s.tail+1, first+int64(b.lines)))
	if err != nil {
		return 0, 0, err
	}
	defer rows.Close()
	for n = trimmed; rows.Next() && bytes.Equal(rows.RawValues()[0], b.first()); b.drop() {
		n++
	}
	rows.Close()
	return n, trimmed, rows.Err()
}

// isLost reports whether an error comes from the connection or the node, so that the load
// can continue with another session.
func (s *session) isLost(err error) bool { return s.conn.IsClosed() || isAway(err) }

// isAway reports whether an error from the server concerns its node, or an append with an
// unknown outcome.
func isAway(err error) bool {
	var told *pgconn.PgError
	return errors.As(err, &told) && (strings.HasPrefix(told.Code, "08") || strings.HasPrefix(told.Code, "57P"))
}
