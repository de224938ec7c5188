package appender

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/replication"
)

// closeTimeout is long enough for a node to report that it has no majority.
const closeTimeout = 3 * time.Second

// Stream is what a session has learned about the stream with a given name.
type Stream struct {
	Name    string
	ID      int64
	Created time.Time // distinguishes the stream from those of other clusters, which may have the same id

	Term  replication.Term // 0 without a claim
	Tail  int64            // at the time of the claim
	Lease time.Duration

	CanRead bool // the role has the privilege SELECT
	Shared  bool
	Key     string // the column of a shared stream's key, or ""
	Unique  bool   // each value of that key has at most one entry
}

// Claimant is a process that claims a stream. All its claims use the same token, so a new claim does not wait for the
// lease of an earlier one.
type Claimant struct {
	Name   string
	Lease  time.Duration // 0 means the stream's default
	Renews bool          // the process renews the lease, instead of the node

	token   string
	attempt int64
}

// Claim makes the session the stream's writer. If wait is set and the stream has another writer, Claim waits for at
// most lock_timeout.
func (a *Appender) Claim(ctx context.Context, c *Claimant, wait bool) error {
	if c.token == "" {
		c.token = rand.Text()
	}
	c.attempt++
	mode := map[bool]string{true: "WAIT", false: "NOWAIT"}[wait]
	statement := fmt.Sprintf("CLAIM STREAM %s %s WITH (writer = %s", a.Quoted(), mode, stream.Literal(c.Name))
	if c.Lease != 0 {
		statement += fmt.Sprintf(", lease = '%dms'", c.Lease.Milliseconds())
	}
	if c.Renews {
		statement += ", renew = 'client'"
	}
	var term, leaseMillis int64
	row := []any{nil, &term, nil, &a.Stream.Tail, &leaseMillis, nil}
	err := a.Conn.QueryRow(ctx, statement+", token = $1, attempt = $2)", c.token, c.attempt).Scan(row...)
	a.Stream.Term, a.Stream.Lease = replication.Term(term), time.Duration(leaseMillis)*time.Millisecond
	if client.Code(err) == "55000" {
		return foreignError{err}
	}
	return err
}

// foreignError is the refusal of a claim on a stream that belongs to a service. It makes Retry give up at once. The
// SQLSTATE alone cannot do that, since an append that fails with the same SQLSTATE may succeed in another session.
type foreignError struct{ error }

func (e foreignError) Unwrap() error { return e.error }

// Identify looks up the id and the creation time of the stream with the given name.
func (a *Appender) Identify(ctx context.Context) error {
	s := &a.Stream
	err := a.Conn.QueryRow(ctx, "SELECT stream_id, created_at FROM walle.streams WHERE name = $1", s.Name).Scan(&s.ID, &s.Created)
	if errors.Is(err, pgx.ErrNoRows) {
		return fmt.Errorf("stream %q was dropped or renamed", s.Name)
	}
	return err
}

// Enter makes the session ready to append: it claims the stream, unless the stream is shared, and fills in all of
// a.Stream.
func (a *Appender) Enter(ctx context.Context, c *Claimant, wait bool) error {
	s := &a.Stream
	err := a.Claim(ctx, c, wait)
	if wait && client.Code(err) == "55P03" {
		// Claim again without waiting, to get an error that names the current writer or reports the lack of a
		// majority.
		err = a.Claim(ctx, c, false)
	}
	if client.Code(err) == "42809" {
		err = a.enterShared(ctx)
	}
	switch {
	case ctx.Err() != nil:
		return interrupt.Err
	case err != nil:
		return err
	}
	if err := a.Identify(ctx); err != nil {
		return err
	}
	return a.Conn.QueryRow(ctx, "SELECT has_table_privilege($1::text, 'SELECT')", a.Quoted()).Scan(&s.CanRead)
}

// release ends the claim explicitly, because a claim with a token outlives its session. If the release fails, the
// lease expires.
func (a *Appender) release() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if a.Conn.PgConn().TxStatus() != 'I' {
		_, _ = a.Conn.Exec(ctx, "ROLLBACK")
	}
	if _, err := a.Conn.Exec(ctx, "RELEASE STREAM "+a.Quoted()); err == nil {
		return
	}
	var renamed string
	if a.Conn.QueryRow(ctx, "SELECT name FROM walle.streams WHERE stream_id = $1", a.Stream.ID).Scan(&renamed) == nil {
		_, _ = a.Conn.Exec(ctx, "RELEASE STREAM "+stream.SQL(renamed))
	}
}
