package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/replication"
)

// claim is what a session has learned by claiming the stream.
type claim struct {
	appender.Stream
	columns uint64 // a digest of the columns as the session fills them; 0 for a stream of bytes
}

// hasOtherColumns reports whether the columns have changed since an earlier session, so that the same line may now
// become a different row. The parameter earlier is that session's digest, which is 0 in older marks.
func (c claim) hasOtherColumns(earlier uint64) bool { return earlier != 0 && earlier != c.columns }

// session is a connection that has claimed the stream.
type session interface {
	// stage begins a transaction that appends lines as entries, and returns their term. The parameter first is the id
	// of the first entry. stage may return before its work is complete, and the method commit then reports any error.
	stage(ctx context.Context, first int64, lines [][]byte) (replication.Term, error)
	commit(ctx context.Context) error
	// Count is an appender.Counter. It needs the privilege SELECT.
	Count(context.Context, appender.Span) (found, trimmed int64, err error)
	// compare compares lines with the entries from first on, which must not go beyond the claim's tail.
	compare(ctx context.Context, first int64, lines [][]byte) (comparison, error)
	// wait waits until the background work that stage started no longer uses the connection.
	wait()
}

type comparison int

const (
	different  comparison = iota
	equal                 // the entries that are not trimmed equal their lines, and there is at least one
	allTrimmed            // there is nothing to compare
)

// SQLSTATEs that the load acts on.
const (
	codeExhausted   = "2200H"
	codeTrimmed     = "22023"
	codeFieldCount  = "22P04"
	codeOtherData   = "23505"
	codeExtraValue  = "42601"
	codeShortValue  = "08P01"
	codeTermRisen   = "40001"
	codeDenied      = "42501"
	codeNotCompared = "WA003"
	codeNoStream    = "42P01"
)

// sqlSession is the current session on a real cluster.
type sqlSession struct {
	appender.Appender
	claimant appender.Claimant
	form     form
	copying  *errgroup.Group // sends the rest of the staged batch, and owns the connection until it ends
}

// newSQLSession returns a session that is not connected yet.
func newSQLSession(cfg *pgx.ConnConfig, stream string, say func(string)) *sqlSession {
	s := &sqlSession{claimant: appender.Claimant{Name: "walle load"}}
	s.Config, s.Stream.Name = cfg.Copy(), stream
	// The last three SQLSTATEs mean that a column has changed.
	s.Transient = []string{codeTermRisen, codeFieldCount, codeExtraValue, codeShortValue}
	s.Warn = func(err error) { say(fmt.Sprintf("%v. The load continues with another session", err)) }
	s.Config.RuntimeParams["read_consistency"] = "linearizable"
	return s
}

// open connects, and claims the stream. The parameter columns lists the columns for which the rows were converted, and
// is nil for a stream of bytes.
func (s *sqlSession) open(ctx context.Context, columns []table.Column) (session, claim, error) {
	if err := s.Connect(ctx); err != nil {
		return nil, claim{}, err
	}
	if err := s.Enter(ctx, &s.claimant, true); err != nil {
		return nil, claim{}, err
	}
	c := claim{Stream: s.Stream}
	s.form, s.copying = byteForm{s.Quoted()}, new(errgroup.Group)
	if columns != nil {
		f, err := newRowForm(ctx, s.Conn, c.Name, columns)
		if err != nil {
			return nil, claim{}, err
		}
		s.form, c.columns = f, f.digest()
		// The key may have several columns, but must not be generated, since a generated key identifies no line.
		c.Unique = hasUniqueKey(columns)
	}
	if c.Shared {
		return openShared(ctx, s, c)
	}
	return s, c, nil
}

func (s *sqlSession) wait() { _ = s.copying.Wait() }

// stage sends the first line with INSERT … RETURNING, which within a transaction block fixes the term of all entries.
// It sends the rest with COPY, which is faster, and runs while the loader saves its mark.
func (s *sqlSession) stage(ctx context.Context, first int64, lines [][]byte) (replication.Term, error) {
	start := s.Begin()
	s.form.queueFirst(start, first, lines[0])
	results, err := s.Conn.PgConn().ExecBatch(ctx, start).ReadAll()
	if err != nil {
		return 0, err
	}
	returned := results[1].Rows[0]
	if id := int64(binary.BigEndian.Uint64(returned[0])); id != first {
		return 0, appender.LostError(fmt.Sprintf("the stream continues with entry %d, not with %d", id, first))
	}
	s.copying.Go(func() error { return s.copy(ctx, lines[1:]) })
	return replication.Term(binary.BigEndian.Uint64(returned[1])), nil
}

// copy sends the rest of a batch, which may be empty.
func (s *sqlSession) copy(ctx context.Context, lines [][]byte) error {
	if len(lines) > 0 {
		if _, err := s.Conn.PgConn().CopyFrom(ctx, &copyInput{form: s.form, lines: lines}, s.form.copyStatement()); err != nil {
			return err
		}
	}
	return s.form.confirm(ctx, s.Conn)
}

func (s *sqlSession) commit(ctx context.Context) error {
	if err := s.copying.Wait(); err != nil {
		return err
	}
	return s.Commit(ctx)
}

// compare sends the lines again, which needs only the privilege INSERT. Nothing is appended, since the entries exist.
func (s *sqlSession) compare(ctx context.Context, first int64, lines [][]byte) (comparison, error) {
	for {
		err := s.form.repeat(ctx, s.Conn, first, lines)
		kept, isTrimmed := firstKept(err)
		switch skip := kept - first; {
		case isTrimmed && skip >= int64(len(lines)):
			return allTrimmed, nil
		case isTrimmed:
			first, lines = kept, lines[skip:]
		case client.Code(err) == codeOtherData:
			return different, nil
		case err != nil:
			return different, err
		default:
			return equal, nil
		}
	}
}

// firstKept returns the stream's first entry if err says that a row cannot be compared because its entry is trimmed.
func firstKept(err error) (entry int64, ok bool) {
	told, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || told.Code != codeNotCompared {
		return 0, false
	}
	for fact := range strings.FieldsSeq(told.DataTypeName) {
		if value, ok := strings.CutPrefix(fact, "first_entry_id="); ok {
			entry, err := strconv.ParseInt(value, 10, 64)
			return entry, err == nil
		}
	}
	return 0, false
}
