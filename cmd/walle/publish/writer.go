package publish

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/doubt"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/pghost"
)

// retryTimeout is how long a writer tries to append some rows after the first failure.
const retryTimeout = time.Minute

var (
	errInterrupted = errors.New("interrupted")
	errUnknown     = errors.New("the outcome is unknown")
)

// writer appends to a stream, and opens another session if one fails. It sends rows again only when it knows that
// they are not in the stream, and never will be.
type writer struct {
	cfg     *pgx.ConnConfig // its first host is that of the latest attempt
	warn    func(string)
	conn    *pgx.Conn
	target  *target
	stream  identity
	claim   claim
	name    doubt.Writer // of the session, in a shared stream
	inDoubt *group       // its COMMIT has got no answer
	done    receipt
}

// identity is what a session learns about the stream that has the target's name.
type identity struct {
	id      int64
	shared  bool
	key     string // a column; "" if the stream has none
	unique  bool   // a value of the key has one entry at most
	canRead bool   // the role has the privilege SELECT
}

// newWriter connects, and finds the stream. It does not claim it yet.
func newWriter(ctx context.Context, cfg *pgx.ConnConfig, name string, warn func(string)) (*writer, error) {
	w := &writer{cfg: client.ForWriter(cfg), warn: warn, done: receipt{Stream: name}}
	w.cfg.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		if n.Code != "WA001" { // the next append fails with the same message
			cfg.OnNotice(conn, n)
		}
	}
	var err error
	if w.conn, err = client.Connect(ctx, w.cfg); err != nil {
		return nil, err
	}
	if w.target, err = findTarget(ctx, w.conn, name); err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

// begin claims the stream, unless it is shared. wait limits the time for another writer to leave, also in later sessions.
func (w *writer) begin(ctx context.Context, wait time.Duration) (err error) {
	w.claim = claim{stream: w.target.name, wait: wait, token: rand.Text()}
	w.stream, err = w.enter(ctx)
	return err
}

// enter makes the session ready to append.
func (w *writer) enter(ctx context.Context) (identity, error) {
	var s identity
	err := w.claim.acquire(ctx, w.conn)
	if s.shared = client.Code(err) == "42809"; err != nil && !s.shared {
		return s, err
	}
	const query = `SELECT stream_id, has_table_privilege($2::text, 'SELECT'), %s,
		EXISTS (SELECT FROM pg_constraint WHERE conrelid = $2::text::regclass AND cardinality(conkey) = 1 AND conkey[1] > 3)
		FROM walle.streams WHERE name = $1`
	key := "''" // a release without shared streams may lack the column
	if s.shared {
		key = "coalesce(key::text, '')"
		if w.name, err = doubt.NewWriter(ctx, w.conn); err != nil {
			return s, err
		}
	}
	name := w.target.name
	err = w.conn.QueryRow(ctx, fmt.Sprintf(query, key), name, stream.SQL(name)).Scan(&s.id, &s.canRead, &s.key, &s.unique)
	if err == pgx.ErrNoRows {
		err = fmt.Errorf("stream %q was dropped or renamed", w.target.name)
	}
	return s, err
}

// reconnect replaces the session by one that begins its search for a node at the next host.
func (w *writer) reconnect(ctx context.Context) error {
	w.cfg = client.Rotate(w.cfg) // a node that is cut off from its peers still accepts connections
	conn, err := client.Connect(ctx, w.cfg)
	if err != nil {
		return err
	}
	w.conn = conn
	now, err := w.enter(ctx)
	switch {
	case err != nil:
		return err
	case now.id != w.stream.id:
		return fmt.Errorf("the name %q has passed to another stream", w.target.name)
	case !now.shared && w.claim.tail < w.done.Last:
		return fmt.Errorf("a recovery of stream %q has dropped the entries after %d", w.target.name, w.claim.tail)
	}
	w.stream = now
	return nil
}

// insert appends rows atomically, and once. If ctx ends, it still waits for the answer to what it has sent. Unless the
// error is errUnknown, the rows are not in the stream.
func (w *writer) insert(ctx context.Context, rows []row) error {
	err := w.try(ctx, rows)
	if w.mayRetry(err) && ctx.Err() == nil {
		cause, _, _ := strings.Cut(client.Explain(err).Error(), "\n") // without a HINT to do what the writer does
		w.warn("connecting again: " + cause)
	}
	delay := backoff.Delay{Min: 20 * time.Millisecond, Max: time.Second}
	for failed := time.Now(); w.mayRetry(err) && time.Since(failed) < retryTimeout; {
		w.disconnect()
		if !delay.Wait(ctx) {
			err = errInterrupted
			break
		}
		err = w.try(ctx, rows)
	}
	if err != nil && w.inDoubt != nil {
		return fmt.Errorf("%w, so check with walle tail before you append again: %w", errUnknown, err)
	}
	return err
}

// mayRetry reports whether another session may succeed. A writer that another claim has fenced is meant to stop.
func (w *writer) mayRetry(err error) bool {
	switch code := client.Code(err); {
	case err == nil:
		return false
	case code == "":
		return w.conn.IsClosed()
	default: // 40001: the term has risen, or the stream was replaced; 55000: the node has ended the claim
		return pghost.NodeFailed(err) || code == "40001" || code == "55000"
	}
}

func (w *writer) try(ctx context.Context, rows []row) error {
	if w.conn.IsClosed() {
		if err := w.reconnect(ctx); err != nil {
			return err
		}
	}
	if w.inDoubt != nil {
		g, found, err := w.find(ctx, *w.inDoubt)
		if err != nil {
			return err
		}
		w.inDoubt = nil
		if found {
			w.done.add(g)
			return nil
		}
	}
	patient := context.WithoutCancel(ctx)
	g, err := w.stage(patient, rows)
	if err != nil {
		return err
	}
	switch g, err = w.commit(patient, g); {
	case err == nil:
		w.done.add(g)
	case !isRefusal(err):
		w.inDoubt = &g
	}
	return err
}

func (w *writer) disconnect() {
	ctx, cancel := context.WithTimeout(context.Background(), client.Timeout)
	defer cancel()
	_ = w.conn.Close(ctx) // it is closed in any case
}

// close frees the stream, and ends the session.
func (w *writer) close() {
	w.claim.release(w.conn)
	w.disconnect()
}
