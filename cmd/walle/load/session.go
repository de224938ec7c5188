package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/pghost"
	"github.com/walle-log/walle/replication"
)

// claim is what a session has learned by claiming the stream.
type claim struct {
	stream   string
	streamID int64
	created  time.Time
	term     replication.Term
	tail     int64
	canRead  bool   // the role has the right SELECT
	columns  uint64 // a digest of the columns as the session fills them; 0 for a stream of bytes
}

// hasOtherColumns reports whether a line may become another row now than in an earlier session. Older marks have 0.
func (c claim) hasOtherColumns(earlier uint64) bool { return earlier != 0 && earlier != c.columns }

// session is a connection that has claimed the stream. Its errors are a lostError if another session may succeed.
type session interface {
	// stage begins a transaction that appends lines as the entries from first on, and returns their term. It may
	// leave the rest of its work, and its errors, to commit.
	stage(ctx context.Context, first int64, lines [][]byte) (replication.Term, error)
	commit(ctx context.Context) error
	// count returns how many of the entries of r have its term, and how many are trimmed. It needs canRead.
	count(ctx context.Context, r run) (found, trimmed int64, err error)
	// compare compares lines with the entries from first on, which must not go beyond the claim's tail.
	compare(ctx context.Context, first int64, lines [][]byte) (comparison, error)
	close()
}

type comparison int

const (
	different  comparison = iota
	equal                 // the entries that are not trimmed equal their lines, and there is at least one
	allTrimmed            // there is nothing to compare
)

// lostError is a failure of the connection or of the node.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }

func isLost(err error) bool { return errors.As(err, new(lostError)) }

// SQLSTATEs that the load acts on.
const (
	codeTrimmed      = "22023"
	codeFieldCount   = "22P04"
	codeOtherData    = "23505"
	codeExtraValue   = "42601"
	codeShortValue   = "08P01"
	codeTermRisen    = "40001"
	codeDenied       = "42501"
	codeNoStream     = "42P01"
	codeShuttingDown = "57P01"
)

// notApplied reports whether the error of a commit shows that its entries will never be in the stream.
func notApplied(err error) bool {
	told, ok := errors.AsType[*pgconn.PgError](err)
	return ok && told.Severity == "ERROR" && told.Code != codeShuttingDown &&
		!strings.HasPrefix(told.Code, "08") && !strings.HasPrefix(told.Code, "XX")
}

// sqlSession is the session on a real cluster.
type sqlSession struct {
	conn    *pgx.Conn
	stream  string // quoted for SQL
	form    form
	copying errgroup.Group // the rest of the staged batch. It has conn until it ends
	// comparing is set while a statement compares data. Its only warning is that it has passed over trimmed entries.
	comparing, warned bool
}

// openSession claims a stream. columns are those for which the rows are made; nil for a stream of bytes.
func openSession(ctx context.Context, cfg *pgx.ConnConfig, stream string,
	columns []table.Column) (session, claim, error) {
	s := &sqlSession{stream: pgx.Identifier{stream}.Sanitize()}
	s.form = byteForm{s.stream}
	cfg = client.ForWriter(cfg)
	cfg.RuntimeParams["read_consistency"] = "linearizable"
	show := cfg.OnNotice
	cfg.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		if s.comparing && n.Severity == "WARNING" {
			s.warned = true
		} else {
			show(conn, n)
		}
	}
	var err error
	if s.conn, err = client.Connect(ctx, cfg); err != nil {
		return nil, claim{}, s.classify(err)
	}
	var c claim
	shared, err := isShared(ctx, s.conn, stream)
	if err == nil {
		c, err = s.claim(ctx, stream, shared)
	}
	if err == nil && columns != nil {
		var f rowForm
		f, err = newRowForm(ctx, s.conn, stream, columns)
		s.form, c.columns = f, f.digest()
	}
	if err = s.classify(err); err != nil {
		s.close()
		return nil, claim{}, err
	}
	if !shared {
		return s, c, nil
	}
	session, err := newSharedSession(ctx, s, c.streamID)
	if err = s.classify(err); err != nil {
		s.close()
		return nil, claim{}, err
	}
	return session, c, nil
}

// claim claims the stream. Of a shared one it only reads the tail.
func (s *sqlSession) claim(ctx context.Context, stream string, shared bool) (c claim, err error) {
	c = claim{stream: stream, term: sharedTerm}
	if shared {
		c.tail, err = s.sharedTail(ctx, stream)
	} else {
		rows, _ := s.conn.Query(ctx, "CLAIM STREAM "+s.stream+" WITH (writer = 'walle load')")
		var row map[string]any
		if row, err = pgx.CollectExactlyOneRow(rows, pgx.RowToMap); err == nil {
			c.term, c.tail = replication.Term(row["term"].(int64)), row["tail_entry_id"].(int64)
		}
	}
	if err != nil {
		return claim{}, err
	}
	err = s.conn.QueryRow(ctx, `SELECT stream_id, created_at, has_table_privilege($2::text, 'SELECT')
		FROM walle.streams WHERE name = $1`, stream, "public."+s.stream).Scan(&c.streamID, &c.created, &c.canRead)
	if errors.Is(err, pgx.ErrNoRows) {
		err = fmt.Errorf("stream %q was dropped or renamed", stream)
	}
	return c, err
}

// classify marks the errors after which the load continues with another session.
func (s *sqlSession) classify(err error) error {
	code := client.Code(err)
	if err != nil && code == "" && (s.conn == nil || s.conn.IsClosed()) ||
		pghost.NodeFailed(err) || code == codeTermRisen ||
		code == codeFieldCount || code == codeExtraValue || code == codeShortValue { // a column was added, dropped or widened
		return lostError{err}
	}
	return err
}

// close closes the session cleanly, which drops a staged batch and releases the claim.
func (s *sqlSession) close() {
	_ = s.copying.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), client.Timeout)
	defer cancel()
	_ = s.conn.Close(ctx)
}

// stage sends the first line by INSERT: within a transaction block, RETURNING fixes the term of all entries. COPY is
// faster for the rest, and runs while the loader saves its mark.
func (s *sqlSession) stage(ctx context.Context, first int64, lines [][]byte) (replication.Term, error) {
	start := new(pgconn.Batch)
	start.ExecParams("BEGIN", nil, nil, nil, nil)
	s.form.queueFirst(start, first, lines[0])
	results, err := s.conn.PgConn().ExecBatch(ctx, start).ReadAll()
	if err != nil {
		return 0, s.classify(err)
	}
	returned := results[1].Rows[0]
	if id := int64(binary.BigEndian.Uint64(returned[0])); id != first {
		return 0, lostError{fmt.Errorf("the stream continues with entry %d, not with %d", id, first)}
	}
	s.copying.Go(func() error { return s.copy(ctx, lines[1:]) })
	return replication.Term(binary.BigEndian.Uint64(returned[1])), nil
}

// copy sends the rest of a batch, which may be empty.
func (s *sqlSession) copy(ctx context.Context, lines [][]byte) error {
	if len(lines) > 0 {
		if _, err := s.conn.PgConn().CopyFrom(ctx, &copyInput{form: s.form, lines: lines}, s.form.copyStatement()); err != nil {
			return err
		}
	}
	return s.form.confirm(ctx, s.conn)
}

func (s *sqlSession) commit(ctx context.Context) error {
	if err := s.copying.Wait(); err != nil {
		return s.classify(err)
	}
	tag, err := s.conn.Exec(ctx, "COMMIT")
	if err == nil && tag.String() != "COMMIT" {
		err = pgx.ErrTxCommitRollback
	}
	return s.classify(err)
}

func (s *sqlSession) count(ctx context.Context, r run) (found, trimmed int64, err error) {
	for range 10 { // a trim may come between the two queries
		var first int64
		err = s.conn.QueryRow(ctx, "SELECT coalesce(min(entry_id), $1) FROM "+s.stream, r.lastEntry()+1).Scan(&first)
		trimmed = min(max(first-r.Entry, 0), r.Lines)
		if err == nil && trimmed < r.Lines {
			err = s.conn.QueryRow(ctx,
				"SELECT count(*) FROM "+s.stream+" WHERE entry_id BETWEEN $1 AND $2 AND term = $3",
				r.Entry+trimmed, r.lastEntry(), int64(r.Term)).Scan(&found)
		}
		if client.Code(err) != codeTrimmed {
			break
		}
	}
	return found, trimmed, s.classify(err)
}

// compare sends the lines again, which needs only the right INSERT. Nothing is appended, since the entries exist.
func (s *sqlSession) compare(ctx context.Context, first int64, lines [][]byte) (comparison, error) {
	s.comparing = true
	defer func() { s.comparing = false }()
	send := func(first int64, lines [][]byte) error {
		s.warned = false
		return s.form.repeat(ctx, s.conn, first, lines)
	}
	err := send(first, lines)
	if last := len(lines) - 1; err == nil && s.warned && last > 0 {
		err = send(first+int64(last), lines[last:])
	}
	switch {
	case client.Code(err) == codeOtherData:
		return different, nil
	case err != nil:
		return different, s.classify(err)
	case s.warned:
		return allTrimmed, nil
	}
	return equal, nil
}
