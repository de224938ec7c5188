package outbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/quote"
)

// A stream is the relay.Stream in a real cluster.
type stream struct {
	name, quoted string
	timeout      time.Duration
	columns      []column
	stopRenewing func() // nil without a claim

	mu       sync.Mutex // guards what follows; the renewals share the connection
	appender appender.Appender
	conn     *pgx.Conn // of appender
	lost     error     // why a renewal has failed
}

const streamSettings = `SET client_encoding = 'UTF8'; SET DateStyle = ISO; SET IntervalStyle = postgres;
SET read_consistency = 'linearizable'; SET lock_timeout = '1s'`

func openStream(ctx context.Context, cfg *pgx.ConnConfig, name string, timeout time.Duration) (*stream, error) {
	s := &stream{name: name, quoted: pgx.Identifier{name}.Sanitize(), timeout: timeout}
	s.appender = appender.Appender{Config: cfg, Stream: appender.Stream{Name: name}}
	if err := s.appender.Connect(ctx); err != nil {
		return nil, at("WALLE", err)
	}
	s.conn = s.appender.Conn
	if err := s.exec(ctx, streamSettings); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// do runs one step within the timeout.
func (s *stream) do(ctx context.Context, step func(context.Context) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost != nil {
		return s.lost
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return at("WALLE", step(ctx))
}

func (s *stream) exec(ctx context.Context, sql string) error {
	return s.do(ctx, func(ctx context.Context) error { return s.conn.PgConn().Exec(ctx, sql).Close() })
}

// close drops a staged batch, and releases the claim if it can. Otherwise the lease expires.
func (s *stream) close() {
	if s.stopRenewing != nil {
		s.stopRenewing()
	}
	s.appender.Close()
}

func (s *stream) describe() error {
	return s.do(context.Background(), func(ctx context.Context) (err error) {
		s.columns, err = describe(ctx, s.conn, s.quoted)
		return err
	})
}

// create creates the stream with the table's columns. The stream's columns allow nulls, so that the table's NOT NULL
// constraints can be dropped later.
func (s *stream) create(table shape, key string) error {
	if err := table.checkNames(); err != nil {
		return err
	}
	var definitions []string
	for _, c := range table.columns {
		if c.Name != table.id || c.Name == key {
			definitions = append(definitions, quote.Delimited(c.Name)+" "+c.streamType())
		}
	}
	sql := fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s (%s)", s.quoted, strings.Join(definitions, ", "))
	if key != "" {
		sql += " WITH (key = " + literal(key) + ")"
	}
	if err := s.exec(context.Background(), sql); err != nil {
		return err
	}
	return s.describe()
}

// literal quotes a string for WALLE, in which a backslash is never special.
func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// claim claims the stream, and keeps renewing the lease. The relay renews the lease itself, rather than the node, so
// that a frozen relay is replaced.
func (s *stream) claim(ctx context.Context, c *appender.Claimant, wait bool) (relay.Claim, error) {
	err := s.do(ctx, func(ctx context.Context) error { return s.appender.Claim(ctx, c, wait) })
	claim := relay.Claim{Name: s.name, Term: int64(s.appender.Stream.Term)}
	if client.Code(err) == codeShared {
		err = errShared(s.name)
	}
	if err != nil {
		return claim, err
	}
	s.keepRenewing(s.appender.Stream.Lease)
	// If the name has passed to another stream by now, the relay's first Renew fails.
	if claim.Stream, err = s.identify(); err != nil {
		return claim, err
	}
	if claim.Tail, err = s.Mark(s.appender.Stream.Tail); err != nil {
		return claim, err
	}
	return claim, s.describe() // the columns may have changed during the wait
}

func (s *stream) keepRenewing(lease time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for s.failure() == nil && backoff.Sleep(ctx, lease/6) {
			_ = s.do(context.Background(), func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(ctx, max(lease/2, minTimeout))
				defer cancel()
				s.lost = at("WALLE", s.conn.PgConn().Exec(ctx, "RENEW STREAM "+s.quoted).Close())
				return nil
			})
		}
	})
	s.stopRenewing = func() {
		cancel()
		renewing.Wait()
	}
}

// failure returns the error of a failed renewal, which an idle relay would not otherwise notice.
func (s *stream) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost
}

// identify returns a string that identifies the stream. It includes the creation time, because other clusters have the
// same ids.
func (s *stream) identify() (string, error) {
	err := s.do(context.Background(), s.appender.Identify)
	return fmt.Sprintf("%d-%x", s.appender.Stream.ID, s.appender.Stream.Created.UnixMicro()), err
}

func (s *stream) writer() (name string, err error) {
	err = s.do(context.Background(), func(ctx context.Context) error {
		return s.conn.QueryRow(ctx, "SELECT coalesce(min(writer), '') FROM walle.writers WHERE stream = $1", s.name).Scan(&name)
	})
	return name, err
}

func (s *stream) Renew() error  { return s.exec(context.Background(), "RENEW STREAM "+s.quoted) }
func (s *stream) Commit() error { return s.do(context.Background(), s.appender.Commit) }

// markQuery finds the relay.Mark of an entry. It also finds the last trimmed entry, so that the tail has a mark even
// when retention has emptied the stream. walle.backup returns that entry as its first row. Only that row has a
// stream_id, and its term is not the entry's own.
const markQuery = `SELECT CASE WHEN stream_id IS NULL THEN term ELSE 0 END, appended_at
FROM (SELECT entry_id, term, appended_at, stream_id FROM walle.backup(%s, %d, 2, %d) LIMIT 2) AS found WHERE entry_id = %[2]d`

func (s *stream) Mark(entry int64) (mark relay.Mark, err error) {
	if entry == 0 {
		return relay.Mark{}, nil
	}
	// Read the tail locally, so that a takeover does not depend on the archive.
	local := map[bool]int{true: 1}[entry == s.appender.Stream.Tail]
	err = s.do(context.Background(), func(ctx context.Context) error {
		mark, err = scanMark(entry, s.conn.QueryRow(ctx, fmt.Sprintf(markQuery, literal(s.quoted), entry, local)))
		return err
	})
	if errors.Is(err, pgx.ErrNoRows) && entry < s.appender.Stream.Tail {
		return relay.Mark{Entry: entry}, nil
	}
	return mark, err
}

func scanMark(entry int64, row pgx.Row) (relay.Mark, error) {
	var term int64
	var appended time.Time
	err := row.Scan(&term, &appended)
	return relay.Mark{Entry: entry, Term: term, Time: appended.UnixMicro()}, err
}

// Stage implements relay.Stream. It reads the relay.Mark (id, term and time) from the transaction's own last row. The
// node then commits with that term and time, or not at all.
func (s *stream) Stage(after int64, batch relay.Batch) (mark relay.Mark, err error) {
	input, last := numbered(batch.Rows, after)
	err = s.do(context.Background(), func(ctx context.Context) error {
		if err := beginWith(ctx, s.conn, "BEGIN ISOLATION LEVEL READ COMMITTED", s.quoted, s.columns); err != nil {
			return err
		}
		copySQL := fmt.Sprintf("COPY %s (entry_id, %s) FROM STDIN", s.quoted, columnList(batch.Columns))
		if _, err := s.conn.PgConn().CopyFrom(ctx, bytes.NewReader(input), copySQL); err != nil {
			return s.explainRefusal(batch, err)
		}
		mark, err = scanMark(last, s.conn.QueryRow(ctx, "SELECT term, appended_at FROM "+s.quoted+" WHERE entry_id = $1", last))
		return err
	})
	return mark, err
}

// copyPlace matches what follows the stream's name in the context of an error of COPY.
var copyPlace = regexp.MustCompile(`^, line (\d+)(, column [^:]*)?`)

func (s *stream) explainRefusal(batch relay.Batch, err error) error {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	if refusal.Code == codeNoColumn {
		return errStoredColumn(refusal.Message, batch)
	}
	place := copyPlace.FindStringSubmatch(strings.TrimPrefix(refusal.Where, "COPY "+s.name))
	if place == nil || !isPermanent(err) {
		return err
	}
	line, _ := strconv.Atoi(place[1])
	return errBadRow(idOf(batch.Rows, line), fmt.Sprintf("Stream %q%s: %s (SQLSTATE %s).", s.name, place[2], refusal.Message, refusal.Code))
}
