package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"sync/atomic"
	"time"
)

// Entry is a committed entry of a stream.
type Entry struct {
	Position
	Time    time.Time // when it was appended
	Data    []byte    // yours to keep; nil if the stream has columns, which Scan reads
	Version int64     // the entry's version of its key, in a shared stream; otherwise 0
	Attempt int       // the number of this attempt in Work, from 1; otherwise 0

	row      *row
	deadline *atomic.Int64 // when its delivery in Work expires, by now()
}

// Follow yields the entries after a position, then new ones as they are committed, each exactly once and in order. With
// the zero Position it begins at the oldest entry that the stream keeps.
//
// The sequence ends with an error: the cause of ctx, ErrTrimmed, ErrDiverged, or one from the cluster. It never skips
// an entry, and never continues in another stream that has got the name.
func (c *Client) Follow(ctx context.Context, name string, after Position) iter.Seq2[Entry, error] {
	return c.follow(ctx, stream(name), nil, after)
}

// FollowKey is like Follow, but yields only the entries that have the given key. The key can have any form that pgx
// accepts as a parameter. Thousands of followers of one stream need only a few connections, and a slow one holds up no
// other.
func (c *Client) FollowKey(ctx context.Context, name string, key any, after Position) iter.Seq2[Entry, error] {
	return c.follow(ctx, stream(name), &key, after)
}

// Read is like Follow, but ends after the entries that were acknowledged when it began.
func (c *Client) Read(ctx context.Context, name string, after Position) iter.Seq2[Entry, error] {
	return c.entries(ctx, stream(name), after, present)
}

// Get returns the entry at a position. It fails with ErrTrimmed if the entry is no longer kept. It fails with
// ErrDiverged if the stream ends before the position, or does not match the position's Stream or Term.
func (c *Client) Get(ctx context.Context, name string, at Position) (found Entry, err error) {
	if at.Entry < 1 {
		return Entry{}, fmt.Errorf("there is no entry %d: the first one is 1", at.Entry)
	}
	s := stream(name)
	err = c.ask(ctx, s, func(conn *conn) error {
		found = Entry{}
		r := &reader{ctx: ctx, stream: s, cursor: cursor{at: Position{Stream: at.Stream, Entry: at.Entry - 1}}, until: at.Entry}
		r.yield = func(e Entry, _ error) bool { found = e; return true }
		return r.read(conn)
	})
	switch {
	case err != nil:
		return Entry{}, err
	case at.Term != 0 && found.Term != at.Term:
		return Entry{}, s.diverged("entry %d has term %d, and the position has term %d", at.Entry, found.Term, at.Term)
	}
	return found, nil
}

// Special values for reader.until: stop at the present tail, or never stop.
const (
	present = -1
	forever = math.MaxInt64
)

// auditEvery is how long a stream may be silent before a follower's node checks that it is not missing entries.
const auditEvery = 2 * time.Second

var errBreak = errors.New("the loop has ended")

func (c *Client) entries(ctx context.Context, s stream, after Position, until int64) iter.Seq2[Entry, error] {
	return c.entriesAs(ctx, s, after, until, "")
}

// entriesAs is like entries, but the node returns the SQL expression data in place of each entry's data, unless
// the expression is empty. It is for streams of bytes.
func (c *Client) entriesAs(ctx context.Context, s stream, after Position, until int64, data string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		c.iterate(ctx, s, after, until, yield, func(r *reader) error {
			r.data = data
			return c.ask(r.ctx, s, r.read)
		})
	}
}

// iterate creates a reader and passes it to the function run. The sequence ends with the error that run returns.
func (c *Client) iterate(
	ctx context.Context, s stream, after Position, until int64, yield func(Entry, error) bool, run func(*reader) error,
) {
	if after.Entry < 0 {
		yield(Entry{}, fmt.Errorf("a position cannot have the negative entry %d", after.Entry))
		return
	}
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	r := &reader{ctx: ctx, stream: s, cursor: cursor{at: after, fromOldest: after == Position{}}, until: until, yield: yield}
	if err := run(r); err != nil && err != errBreak {
		yield(Entry{}, err)
	}
}

// reader is one loop over the entries of a stream, across connections.
type reader struct {
	ctx    context.Context
	stream stream
	cursor
	until int64
	data  string // see pageRequest
	yield func(Entry, error) bool
}

// read continues on a connection.
func (r *reader) read(conn *conn) (err error) {
	if ms := conn.client.BatchInterval.Milliseconds(); ms > 0 && r.until == forever {
		_, err = conn.query(fmt.Sprint("SET walle_client.batch_interval = ", ms))
	}
	began, from := time.Now(), r.at.Entry
	for more := true; more && err == nil; more = r.at.Entry < r.until {
		err = r.readPage(conn)
	}
	return interruptedIf(r.at.Entry != from || (r.until == forever && time.Since(began) > warnEvery), err)
}

// readPage continues the loop with one statement. It yields each entry as it arrives, so it first reads an empty
// page to learn the stream's identity and schema, which are needed to complete the entries.
func (r *reader) readPage(conn *conn) error {
	first, err := r.stream.emptyPage(conn, r.cursor)
	if err != nil {
		return err
	}
	if r.until == present {
		r.until = first.tail
	}
	if r.until != forever && r.until > first.tail {
		return r.stream.diverged("it ends at entry %d, before entry %d", first.tail, r.until)
	}
	wasFromOldest := r.fromOldest
	r.cursor = cursor{at: first.end}
	req := pageRequest{cursor: r.cursor, maxBytes: forever, until: r.until, waits: r.until == forever, data: r.data}
	err = r.stream.read(conn, req, first.schema, func(e Entry) error {
		e.complete(r.at.Stream, first.schema.versioned)
		return r.pass(e)
	})
	if hasCode(err, codeNoColumn, codeNoStream) { // the columns or the rights have just changed
		return temporaryError{errors.New(err.Error())}
	}
	if wasFromOldest && r.at == first.end && errors.Is(err, ErrTrimmed) {
		r.fromOldest = true
		return temporaryError{err}
	}
	return err
}

// pass yields an entry.
func (r *reader) pass(e Entry) error {
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	r.at = e.Position
	if !r.yield(e, nil) {
		return errBreak
	}
	return nil
}
