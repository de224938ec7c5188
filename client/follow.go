package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Entry is a committed entry of a stream.
type Entry struct {
	Position
	Time    time.Time // when it was appended
	Data    []byte    // yours to keep; nil if the stream has columns, which Scan reads
	Version int64     // counts the entries of its key in a shared stream; otherwise 0
	Attempt int       // counts its attempts in Work, from 1; otherwise 0

	row      *row
	deadline *atomic.Int64 // of its delivery in Work, by now()
}

// Follow yields the entries after a position, then new ones as they are committed, each exactly once and in order. With
// the zero Position it begins at the oldest entry that the stream keeps.
//
// The sequence ends with an error: the cause of ctx, ErrTrimmed, ErrDiverged, or one from the cluster. It never skips
// an entry, and never continues in another stream that has got the name.
func (c *Client) Follow(ctx context.Context, name string, after Position) iter.Seq2[Entry, error] {
	return c.follow(ctx, stream(name), nil, after)
}

// FollowKey is like Follow, but yields only the entries that have a key. The key can have any form that pgx accepts as a
// parameter. Thousands of followers of one stream need only a few connections, and a slow one holds up no other.
func (c *Client) FollowKey(ctx context.Context, name string, key any, after Position) iter.Seq2[Entry, error] {
	return c.follow(ctx, stream(name), &key, after)
}

// Read is like Follow, but ends after the entries that were acknowledged when it began.
func (c *Client) Read(ctx context.Context, name string, after Position) iter.Seq2[Entry, error] {
	return c.entries(ctx, stream(name), after, present)
}

// Get returns the entry at a position. It fails with ErrTrimmed if that is no longer kept, and with ErrDiverged if the
// stream has no such entry: it ends earlier, or does not match the position's Stream or Term.
func (c *Client) Get(ctx context.Context, name string, at Position) (found Entry, err error) {
	if at.Entry < 1 {
		return Entry{}, fmt.Errorf("there is no entry %d: the first one is 1", at.Entry)
	}
	s := stream(name)
	err = c.ask(ctx, s, func(conn *conn) error {
		found = Entry{}
		r := &reader{client: c, ctx: ctx, stream: s, at: Position{Stream: at.Stream, Entry: at.Entry - 1}, until: at.Entry}
		r.yield = func(e Entry, _ error) bool { found = e; return true }
		return r.read(conn)
	})
	switch {
	case hasCode(err, codeNoStream) && at.Stream != 0:
		return Entry{}, s.diverged("it was dropped or renamed: %w", err)
	case err != nil:
		return Entry{}, err
	case at.Term != 0 && found.Term != at.Term:
		return Entry{}, s.diverged("entry %d has term %d, and the position has term %d", at.Entry, found.Term, at.Term)
	}
	return found, nil
}

// Where a reader ends, besides at an entry.
const (
	present = -1
	forever = math.MaxInt64
)

// auditEvery is how often an idle follower checks that its node is not missing entries.
const auditEvery = 2 * time.Second

var errBreak = errors.New("the loop has ended")

func (c *Client) entries(ctx context.Context, s stream, after Position, until int64) iter.Seq2[Entry, error] {
	return c.entriesAs(ctx, s, after, until, "")
}

// entriesAs lets the node evaluate an expression in place of the data of a stream of bytes, unless that is empty.
func (c *Client) entriesAs(ctx context.Context, s stream, after Position, until int64, data string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		c.iterate(ctx, s, after, until, yield, func(r *reader) error {
			r.data = data
			return c.ask(r.ctx, s, r.read)
		})
	}
}

// iterate lets run drive a new reader, and yields the error with which it ends.
func (c *Client) iterate(
	ctx context.Context, s stream, after Position, until int64, yield func(Entry, error) bool, run func(*reader) error,
) {
	if after.Entry < 0 {
		yield(Entry{}, fmt.Errorf("a position cannot have the negative entry %d", after.Entry))
		return
	}
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	r := &reader{client: c, ctx: ctx, stream: s, at: after, fromOldest: after == Position{}, until: until, yield: yield}
	err := run(r)
	if r.at.Stream != 0 {
		err = s.divergedIfGone(err)
	}
	if err != nil && err != errBreak {
		yield(Entry{}, err)
	}
}

// reader is one loop over the entries of a stream, across connections.
type reader struct {
	client     *Client
	ctx        context.Context
	stream     stream
	at         Position // of the last entry that was yielded
	fromOldest bool     // none was, and any entry may be the first
	until      int64
	data       string // see entriesAs
	yield      func(Entry, error) bool

	// Of the present connection:
	conn      *conn
	verified  bool      // it reads the right stream
	versioned bool      // the column after the system's is the version
	idleSince time.Time // zero unless heartbeats have arrived since the last entry
	missing   bool      // the last audit has found newer entries
}

// read continues on a connection. It begins at the last entry again, to see that it is still the same.
func (r *reader) read(conn *conn) error {
	r.conn, r.verified, r.idleSince, r.missing = conn, false, time.Time{}, false
	e, err := r.locate(conn)
	if err != nil {
		return err
	}
	if r.until == present {
		r.until = e.last.Entry
	}
	began, from := r.at, r.at.Entry+1
	if r.at.Term != 0 && r.at.Entry >= e.first {
		from--
	}
	columns := "*"
	if r.data != "" {
		columns = "entry_id, term, appended_at, " + r.data + " AS data"
	}
	sql := fmt.Sprintf("SELECT %s FROM %s WHERE entry_id BETWEEN %d AND %d", columns, r.stream.sql(), from, r.until)
	if r.until == forever {
		if err := conn.askForBatches(); err != nil {
			return err
		}
		sql = fmt.Sprintf("SELECT %s FROM tail('%s', %d)", columns, strings.ReplaceAll(r.stream.sql(), "'", "''"), from)
	}
	err = conn.scan(sql, r.heartbeat, r.entry)
	if err == nil && r.at.Entry < r.until {
		err = temporaryError{fmt.Errorf("the entries end at %d", r.at.Entry)}
	} else if isTrimmed(err) {
		err = temporaryError{err} // the next attempt sees whether an entry that is needed has gone
	}
	return interruptedIf(r.at != began || !r.idleSince.IsZero(), err)
}

// locate checks that the stream keeps the entries after the position, and completes the position.
func (r *reader) locate(conn *conn) (extent, error) {
	e, err := r.stream.extent(conn)
	if err == nil {
		err = r.check(e)
	}
	if err != nil {
		return e, err
	}
	r.at.Stream = e.last.Stream
	if r.fromOldest {
		r.at.Entry = e.first - 1
	}
	if r.at.Entry+1 < e.first {
		return e, fmt.Errorf("%w: stream %q begins at entry %d, and entry %d is needed",
			ErrTrimmed, string(r.stream), e.first, r.at.Entry+1)
	}
	return e, nil
}

func (c *conn) askForBatches() (err error) {
	if ms := c.client.BatchInterval.Milliseconds(); ms > 0 {
		_, err = c.query(fmt.Sprint("SET walle_client.batch_interval = ", ms))
	}
	return err
}

// check fails if the stream cannot contain the reader's position.
func (r *reader) check(e extent) error {
	switch {
	case r.at.Stream != 0 && r.at.Stream != e.last.Stream:
		return r.stream.replaced()
	case r.at.Entry > e.last.Entry:
		return r.stream.diverged("it ends at entry %d, before the position %d", e.last.Entry, r.at.Entry)
	case r.until != forever && r.until > e.last.Entry:
		return r.stream.diverged("it ends at entry %d, before entry %d", e.last.Entry, r.until)
	}
	return nil
}

func (r *reader) entry(e Entry) error {
	if !r.verified {
		if err := r.verify(e); err != nil {
			return err
		}
	}
	switch {
	case r.ctx.Err() != nil:
		return context.Cause(r.ctx)
	case e.Entry == r.at.Entry && e.Term == r.at.Term:
		return nil
	case e.Entry == r.at.Entry || e.Term < r.at.Term:
		return r.wrongTerm(e.Position)
	case e.Entry != r.at.Entry+1:
		return r.conn.fail(fmt.Errorf("it has sent entry %d after entry %d", e.Entry, r.at.Entry))
	case e.Term != r.at.Term && r.at.Term != 0 && !r.idleSince.IsZero():
		// A recovery during the pause may have replaced the last entry. Starting again compares it.
		return temporaryError{errors.New("the stream has a new term")}
	}
	e.complete(r.at.Stream, r.versioned)
	r.at, r.fromOldest, r.idleSince, r.missing = e.Position, false, time.Time{}, false
	if !r.yield(e, nil) {
		return errBreak
	}
	return nil
}

func (r *reader) wrongTerm(e Position) error {
	return r.stream.diverged("entry %d has term %d, and the position has term %d", e.Entry, e.Term, r.at.Term)
}

// verify checks, once the scan has begun, that the name has not passed to another stream just before that. It
// also finds out whether a column named version is a declared one.
func (r *reader) verify(first Entry) error {
	r.verified = true
	return r.client.borrow(r.ctx, func(conn *conn) error {
		id, err := r.stream.identify(conn)
		if err == nil && id.fingerprint() != r.at.Stream {
			return r.stream.replaced()
		}
		if err == nil && first.row != nil && first.row.columns[0].Name == "version" {
			var key string
			_, key, err = r.stream.sharing(conn)
			r.versioned = key != ""
		}
		return err
	})
}

// heartbeat audits an idle follower now and then: a node that is cut off from its peers keeps sending heartbeats.
func (r *reader) heartbeat() error {
	switch {
	case r.missing:
		return r.conn.fail(errors.New("it lags behind"))
	case r.idleSince.IsZero():
		r.idleSince = time.Now()
		return nil
	case time.Since(r.idleSince) < auditEvery:
		return nil
	}
	defer r.client.queries.enter(r.ctx)()
	err := r.client.borrow(r.ctx, func(conn *conn) error {
		conn.watch(probeAfter, time.Second)
		e, err := r.stream.extent(conn)
		if err != nil {
			return err
		}
		r.missing = e.last.Entry > r.at.Entry
		return r.check(e)
	})
	r.idleSince = time.Now()
	return err
}

// epoch is 2000-01-01, from which PostgreSQL counts, in microseconds since 1970.
const epoch = 946_684_800_000_000

// scan runs a query that returns all columns of a stream. After an error the connection is unusable.
func (c *conn) scan(sql string, heartbeat func() error, visit func(Entry) error, args ...any) error {
	c.send(sql, args...)
	var columns []pgconn.FieldDescription // nil for a stream of bytes
	err := c.flush()
	for err == nil {
		var msg pgproto3.BackendMessage
		msg, err = c.receive()
		switch msg := msg.(type) {
		case *pgproto3.DataRow:
			v := msg.Values
			e := Entry{Time: time.UnixMicro(epoch + bigint(v[2]))}
			e.Entry, e.Term = bigint(v[0]), bigint(v[1])
			if columns == nil {
				e.Data = slices.Clone(v[systemColumns])
			} else {
				e.row = &row{columns, cloneRow(v[systemColumns:]), &c.client.scanned}
			}
			err = visit(e)
		case *pgproto3.RowDescription:
			if columns = describe(msg)[systemColumns:]; holdsBytes(columns) {
				columns = nil
			}
		case *pgproto3.ParameterStatus:
			if msg.Name == "walle.heartbeat" && heartbeat != nil {
				err = heartbeat()
			}
		case *pgproto3.ReadyForQuery:
			return nil
		}
	}
	return err
}
