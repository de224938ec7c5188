package streams

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// A cursor records how far a client has read a stream, entry by entry from the beginning, and the hash of those
// entries.
type cursor struct {
	stream *stream
	who    string
	tail   int64
	hash   uint64
}

// clock tells the time since the start of the run.
type clock func() time.Duration

// read reads all entries after the cursor, checks each, and returns what it has seen.
func (c *cursor) read(ctx context.Context, conn *pgx.Conn, now clock) (history.View, error) {
	v := history.View{Who: c.who}
	v.Call = now()
	shown, err := c.readOn(ctx, conn)
	if err == nil && !shown {
		return c.measure(ctx, conn, now)
	}
	v.Return, v.Tail, v.Hash = now(), c.tail, c.hash
	return v, err
}

// readOn reads from the last known entry on. If the node does not have that entry, readOn returns false and reads
// nothing.
func (c *cursor) readOn(ctx context.Context, conn *pgx.Conn) (shown bool, err error) {
	rows, err := conn.Query(ctx, fmt.Sprintf("SELECT entry_id, term, data FROM %s WHERE entry_id >= $1 ORDER BY entry_id", c.stream.Name), max(c.tail, 1))
	if err != nil {
		return false, err
	}
	defer rows.Close()
	shown = c.tail == 0
	for rows.Next() {
		var id, term int64
		var data []byte
		if err := rows.Scan(&id, &term, &data); err != nil {
			return false, err
		}
		if err := checkPayload(data); err != nil {
			c.stream.Complain("%s read entry %d, which is damaged: %v", c.who, id, err)
		}
		e := history.Entry{Term: term, Digest: history.Digest(data)}
		switch {
		case !shown && id == c.tail:
			c.stream.Observe(id, e, c.who)
		case shown && id == c.tail+1:
			c.saw(e)
		default:
			c.stream.Complain("%s read entry %d, and knows those up to %d", c.who, id, c.tail)
			return false, fmt.Errorf("entry %d after %d", id, c.tail)
		}
		shown = true
	}
	return shown, rows.Err()
}

// measure asks where the stream ends. It is for a node that does not have the cursor's last entry.
func (c *cursor) measure(ctx context.Context, conn *pgx.Conn, now clock) (history.View, error) {
	v := history.View{Who: c.who}
	v.Call = now()
	err := conn.QueryRow(ctx, "SELECT coalesce(max(entry_id), 0) FROM "+c.stream.Name).Scan(&v.Tail)
	v.Return, v.Tail = now(), min(v.Tail, c.tail) // the node may have caught up meanwhile
	v.Hash = c.stream.HashAt(v.Tail)
	return v, err
}

// saw moves the cursor past the next entry.
func (c *cursor) saw(e history.Entry) {
	c.tail++
	c.hash = history.Chain(c.hash, e)
	c.stream.Observe(c.tail, e, c.who)
}

// rewind moves the cursor back to the start of the stream. If the stream gets trimmed, it moves the cursor to the end
// of the known entries instead.
func (c *cursor) rewind() {
	if c.stream.trims {
		c.tail, c.hash = c.stream.Known()
		return
	}
	c.tail, c.hash = 0, 0
}
