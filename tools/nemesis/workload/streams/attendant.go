package streams

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
)

// An attendant is a client of the workload Retention. It feeds, watches or consumes a stream whose entries expire.
type attendant struct {
	run    run
	stream *aging
	rand   *rand.Rand
}

// live runs sessions on random nodes until ctx ends.
func (c *attendant) live(ctx context.Context, session func(*attendant, context.Context, *pgx.Conn) error) {
	for backoff.Sleep(ctx, 50*time.Millisecond) {
		conn, err := c.run.open(ctx, c.run.anyNode(c.rand), settings)
		if err != nil {
			continue
		}
		if err := session(c, ctx, conn); err != nil && ctx.Err() == nil {
			c.run.Refused("aging", err)
			// SQLSTATE 22023 means that a requested entry was trimmed. That is a violation, because only the reader of
			// the consumer with the option hold asks for specific entries.
			if rig.Code(err) == "22023" {
				c.stream.Complain("%v", err)
			}
		}
		rig.HangUp(conn)
	}
}

// ask runs a statement. If destinations are given, it scans the statement's only row into them.
func (c *attendant) ask(ctx context.Context, conn *pgx.Conn, row []any, sql string, args ...any) (err error) {
	ctx, stop := limit(ctx, conn, lease+patience)
	defer stop()
	if len(row) == 0 {
		_, err = conn.Exec(ctx, sql, args...)
		return err
	}
	return conn.QueryRow(ctx, sql, args...).Scan(row...)
}

// floodEntry is the size of the entries with which the fault backlog floods a stream.
const floodEntry = 128 << 10

// feed claims the stream, and appends.
func (c *attendant) feed(ctx context.Context, conn *pgx.Conn) error {
	a := c.stream
	if err := c.ask(ctx, conn, nil, "CLAIM STREAM "+a.Name+" FORCE"); err != nil {
		return err
	}
	for ctx.Err() == nil {
		size := floodEntry
		if a.owed.Load() <= 0 {
			size = c.rand.IntN(1000)
			c.run.Rest(ctx, 4)
		}
		var id int64
		payload, call := sizedPayload(a.Name, size, c.rand), c.run.Now()
		if err := c.ask(ctx, conn, []any{&id}, "INSERT INTO "+a.Name+" (data) VALUES ($1) RETURNING entry_id", payload); err != nil {
			return err
		}
		a.Appended(id, call)
		if size == floodEntry {
			a.owed.Add(-floodEntry)
		}
	}
	return nil
}

// watch records where the stream begins. It sets the same retention again each time, so that the nodes apply it at once
// and not after minutes.
func (c *attendant) watch(ctx context.Context, conn *pgx.Conn) error {
	a := c.stream
	begins := "SELECT coalesce(max(first), 0) FROM walle.replicas WHERE stream = $1"
	// With an archive, the replicas begin after the evicted entries, so ask walle.streams instead.
	if c.run.ArchiveIn != "" {
		begins = "SELECT coalesce(max(first_entry_id), 0) FROM walle.streams WHERE name = $1"
	}
	for range 10 {
		var first int64
		if err := c.ask(ctx, conn, []any{&first}, begins, a.Name); err != nil {
			return err
		}
		expired := a.Begins(first, c.run.Now())
		c.run.Count("entries expired", int(expired))
		if err := c.ask(ctx, conn, nil, fmt.Sprintf("ALTER STREAM %s SET (%s)", a.Name, a.option())); err != nil {
			return err
		}
		if !c.run.Rest(ctx, 50) {
			return nil
		}
	}
	return nil
}

// consume claims the consumer that holds back the retention, and reads and acknowledges entries. Then it may stay away
// for longer than the retention.
func (c *attendant) consume(ctx context.Context, conn *pgx.Conn) (err error) {
	a := c.stream
	var next int64
	if err := c.ask(ctx, conn, []any{nil, nil, nil, nil, nil, nil, &next, nil}, "CLAIM CONSUMER "+a.holder+" FORCE"); err != nil {
		return err
	}
	for range 1 + c.rand.IntN(100) {
		if !c.run.Rest(ctx, 5) {
			return nil
		}
		if next, err = c.acknowledgeSome(ctx, conn, next); err != nil {
			return err
		}
	}
	rig.HangUp(conn)
	backoff.Sleep(ctx, time.Duration(c.rand.Int64N(int64(4*a.Age))))
	return nil
}

// acknowledgeSome reads and acknowledges some entries, beginning at the given id. It returns the id that follows them.
func (c *attendant) acknowledgeSome(ctx context.Context, conn *pgx.Conn, next int64) (int64, error) {
	a := c.stream
	a.present.Lock()
	defer a.present.Unlock()
	reading, stop := limit(ctx, conn, 5*patience)
	defer stop()
	next, err := a.read(reading, conn, next, 50)
	if err != nil {
		return next, err
	}
	a.Acknowledging(next - 1)
	return next, c.ask(ctx, conn, nil, "ACK CONSUMER "+a.holder+" TO $1", next-1)
}

// read checks a limited number of entries, beginning at the given id. It returns the id that follows them.
func (a *aging) read(ctx context.Context, conn *pgx.Conn, next, most int64) (int64, error) {
	var id int64
	var data []byte
	sql := fmt.Sprintf("SELECT entry_id, data FROM %s WHERE entry_id >= $1 ORDER BY entry_id LIMIT %d", a.Name, most)
	rows, _ := conn.Query(ctx, sql, next) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&id, &data}, func() error {
		if id != next {
			a.Complain("a reader got entry %d in place of entry %d", id, next)
		}
		if err := checkPayload(data); err != nil {
			a.Complain("entry %d is damaged: %v", id, err)
		}
		next = id + 1
		return nil
	})
	return next, err
}
