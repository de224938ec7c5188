package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// An aging stream has a retention, and no client trims it. One program feeds it, and a warden watches where it begins.
type aging struct {
	*history.Retention
	holder  string       // its consumer with hold, if it has one
	present sync.Mutex   // locked by the holder's reader while it reads and acknowledges, and by a fault that keeps it away
	owed    atomic.Int64 // bytes that a fault wants appended at full speed
}

// createAging makes a stream whose entries outlast the run, one whose entries expire, and one with a holder.
func (r *run) createAging(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, judgePatience)
	defer cancel()
	r.aging = []*aging{
		{Retention: &history.Retention{Name: "lasting", Age: 30 * 24 * time.Hour}},
		{Retention: &history.Retention{Name: "recent", Age: 3 * time.Second}},
	}
	if r.cfg.cluster.holds {
		r.held = &aging{Retention: &history.Retention{Name: "held", Age: time.Second, Held: true}, holder: "holder"}
		r.aging = append(r.aging, r.held)
	}
	for _, a := range r.aging {
		options := fmt.Sprintf("lease = '%dms'", lease.Milliseconds())
		sql := fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (%s, %s)", a.Name, options, a.option())
		err := r.cluster.await(ctx, r.cluster.nodes[0], sql)
		if err == nil && a.Held {
			sql = fmt.Sprintf("CREATE CONSUMER IF NOT EXISTS %s ON %s WITH (%s, hold = true)", a.holder, a.Name, options)
			err = r.cluster.await(ctx, r.cluster.nodes[0], sql)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *aging) option() string { return fmt.Sprintf("retention = '%dms'", a.Age.Milliseconds()) }

// An attendant is a client of an aging stream.
type attendant struct {
	run    *run
	stream *aging
	rand   *rand.Rand
}

// startAging starts the clients of the aging streams.
func (r *run) startAging(ctx context.Context, living *sync.WaitGroup) {
	for i, a := range r.aging {
		roles := []func(*attendant, context.Context, *pgx.Conn) error{(*attendant).feed, (*attendant).watch}
		if a.Held {
			roles = append(roles, (*attendant).consume)
		}
		for j, role := range roles {
			c := &attendant{run: r, stream: a, rand: rand.New(rand.NewPCG(r.cfg.seed, uint64(3000+10*i+j)))}
			living.Go(func() { c.live(ctx, role) })
		}
	}
}

// live runs sessions on any nodes until ctx ends.
func (c *attendant) live(ctx context.Context, session func(*attendant, context.Context, *pgx.Conn) error) {
	for pause(ctx, 50*time.Millisecond) == nil {
		conn, err := c.run.open(ctx, 1+c.rand.IntN(len(c.run.cluster.nodes)), settings)
		if err != nil {
			continue
		}
		if err := session(c, ctx, conn); err != nil && ctx.Err() == nil {
			c.run.stats.count(func() { c.run.stats.refused["aging "+codeOf(err)]++ })
			if isBug(err) || codeOf(err) == "22023" { // only the holder asks for certain entries
				c.stream.Complain("%v", err)
			}
		}
		closeSession(conn)
	}
}

// ask runs a statement, and scans its only row into row, if that is not empty.
func (c *attendant) ask(ctx context.Context, conn *pgx.Conn, row []any, sql string, args ...any) (err error) {
	ctx, stop := limit(ctx, conn, lease+patience)
	defer stop()
	if len(row) == 0 {
		_, err = conn.Exec(ctx, sql, args...)
		return err
	}
	return conn.QueryRow(ctx, sql, args...).Scan(row...)
}

// floodEntry is the size of the entries that a fault asks for.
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
			_ = pause(ctx, time.Duration(c.rand.Int64N(int64(c.run.cfg.pace))*8))
		}
		var id int64
		payload, call := sizedPayload(a.Name, size, c.rand), c.run.now()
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
	if c.run.cfg.cluster.archive { // the replicas begin after the evicted entries
		begins = "SELECT coalesce(max(first_entry_id), 0) FROM walle.streams WHERE name = $1"
	}
	for range 10 {
		var first int64
		if err := c.ask(ctx, conn, []any{&first}, begins, a.Name); err != nil {
			return err
		}
		expired := a.Begins(first, c.run.now())
		c.run.stats.count(func() { c.run.stats.expired += int(expired) })
		if err := c.ask(ctx, conn, nil, fmt.Sprintf("ALTER STREAM %s SET (%s)", a.Name, a.option())); err != nil {
			return err
		}
		if err := pause(ctx, time.Duration(c.rand.Int64N(int64(time.Second)))); err != nil {
			return err
		}
	}
	return nil
}

// consume claims the holder, and reads and acknowledges. Then it may stay away for longer than the retention.
func (c *attendant) consume(ctx context.Context, conn *pgx.Conn) error {
	a := c.stream
	var next int64
	if err := c.ask(ctx, conn, []any{nil, nil, nil, nil, nil, nil, &next, nil}, "CLAIM CONSUMER "+a.holder+" FORCE"); err != nil {
		return err
	}
	for range 1 + c.rand.IntN(100) {
		err := pause(ctx, 5*c.run.cfg.pace)
		if err == nil {
			next, err = c.acknowledgeSome(ctx, conn, next)
		}
		if err != nil {
			return err
		}
	}
	closeSession(conn)
	return pause(ctx, time.Duration(c.rand.Int64N(int64(4*a.Age))))
}

// acknowledgeSome reads and acknowledges entries from next on, and returns the id that follows them.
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

// read checks up to most entries from next on, and returns the id that follows them.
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

// awaitAging waits until each aging stream has taken a new entry, and has lost the earlier ones if they can expire.
func (r *run) awaitAging(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, calmAtMost)
	defer cancel()
	before := make([]int64, len(r.aging))
	for i, a := range r.aging {
		_, before[i] = a.Bounds()
	}
	for i, a := range r.aging {
		for {
			first, last := a.Bounds()
			if last > before[i] && (first > before[i] || a.Age > calmAtMost) {
				break
			}
			if pause(ctx, 20*time.Millisecond) != nil {
				r.fail("%s had %d entries after the last fault, and has %d to %d after %v", a.Name, before[i], first, last, calmAtMost)
				break
			}
		}
	}
}

// judgeAging reads the streams whose entries cannot have expired from every node.
func (r *run) judgeAging(ctx context.Context) {
	for _, a := range r.aging {
		first, last := a.Bounds()
		r.say("%s: %d of %d entries have expired", a.Name, max(first, 1)-1, last)
		if a.Age < r.now()+judgePatience || r.failed() {
			continue
		}
		for _, n := range r.cluster.members() {
			err := r.retry(ctx, func(ctx context.Context) error {
				return r.with(ctx, n, func(conn *pgx.Conn) error {
					next, err := a.read(ctx, conn, 1, last)
					if codeOf(err) == "22023" || err == nil && next <= last {
						return fmt.Errorf("%w: it has %d of %d entries: %v", errHopeless, next-1, last, err)
					}
					return err
				})
			})
			if err != nil {
				r.fail("%s cannot be read from %s: %v", a.Name, n.name, err)
			}
		}
	}
}
