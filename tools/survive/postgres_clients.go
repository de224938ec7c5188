package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig/pgrig"
)

var errLost = errors.New("commits are lost")

// postgresClients runs pgbench on the primary. Beside it, each server has a client of its own, which stays with it when it is
// deposed. That one inserts numbered rows while the server lets it, and otherwise reads the newest ones.
type postgresClients struct {
	w    *world
	rate int // of pgbench, in transactions a second
	next atomic.Int64

	mu      sync.Mutex     // guards durable
	durable map[int64]bool // rows that were acknowledged, or seen on a standby

	aside int // directories that were moved aside
}

func (c *postgresClients) primary() string {
	var addrs []string
	for _, s := range c.w.instances {
		addrs = append(addrs, s.addr)
	}
	return pgrig.URL(addrs...)
}

// session calls f with a new connection.
func (c *postgresClients) session(ctx context.Context, url string, f func(*pgx.Conn) error) error {
	cfg, err := pgx.ParseConfig(url)
	if err != nil {
		return err
	}
	cfg.DialFunc = c.w.dial
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return f(conn)
}

func (c *postgresClients) exec(ctx context.Context, sql string) error {
	return eventually(ctx, func(ctx context.Context) error {
		return c.session(ctx, c.primary(), func(conn *pgx.Conn) error { return conn.PgConn().Exec(ctx, sql).Close() })
	})
}

// eventually repeats try until it succeeds, or the patience has run out.
func eventually(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if !pause(ctx, 200*time.Millisecond) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// runClient runs a program where the clients are.
func (w *world) runClient(ctx context.Context, program string, args ...string) error {
	var out bytes.Buffer
	cmd := w.rig.Command(ctx, program, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := w.within(0, cmd.Start); err != nil {
		return err
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, &out)
	}
	return nil
}

func (c *postgresClients) setUp(ctx context.Context) error {
	c.w.leader.Store(c.w.instances[0])
	err := c.exec(ctx, "CREATE TABLE IF NOT EXISTS marks (id bigint PRIMARY KEY); CREATE EXTENSION IF NOT EXISTS amcheck")
	if err != nil {
		return err
	}
	return eventually(ctx, func(ctx context.Context) error { return c.w.runClient(ctx, "pgbench", "-iq", c.primary()) })
}

// postgresChores make the stream end inside records and padding, and make the servers recycle their WAL.
var postgresChores = []string{
	"SELECT pg_logical_emit_message(true, 'large', repeat('x', 10000000))",
	"SELECT pg_switch_wal()",
	"CHECKPOINT",
	"VACUUM marks, pgbench_branches",
}

func (c *postgresClients) work(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range c.w.instances {
		running.Go(func() {
			for pause(ctx, 100*time.Millisecond) {
				_ = c.session(ctx, pgrig.URL(s.addr), func(conn *pgx.Conn) error { return c.mark(ctx, s, conn) })
			}
		})
	}
	running.Go(func() {
		for pause(ctx, 200*time.Millisecond) { // it ends at each failover
			_ = c.w.runClient(ctx, "pgbench", "--no-vacuum", "--client=4", "--time=60", fmt.Sprint("--rate=", c.rate), c.primary())
		}
	})
	for i := 0; pause(ctx, time.Second); i++ {
		_ = c.exec(ctx, postgresChores[i%len(postgresChores)])
		c.aside += c.w.removeAside()
	}
}

func (c *postgresClients) mark(ctx context.Context, s *server, conn *pgx.Conn) error {
	for pause(ctx, 10*time.Millisecond) {
		standby := conn.PgConn().ParameterStatus("in_hot_standby") == "on"
		sql, arg := "INSERT INTO marks VALUES ($1) RETURNING id", c.next.Add(1)
		if standby {
			sql, arg = "SELECT id FROM marks WHERE pg_is_in_recovery() ORDER BY id DESC LIMIT $1", 10
		}
		rows, _ := conn.Query(ctx, sql, arg)
		ids, err := pgx.CollectRows(rows, pgx.RowTo[int64])
		if err != nil {
			return err
		}
		if !standby {
			c.w.leader.Store(s)
		}
		c.mu.Lock()
		for _, id := range ids {
			c.durable[id] = true
		}
		c.mu.Unlock()
	}
	return nil
}

// contents is what a server has.
type contents struct {
	marks     []int64
	balances  []int64 // the sums of pgbench's four tables
	transfers int64
	timeline  int64
}

func (c *postgresClients) judge(ctx context.Context, _ string) error {
	// The lock waits for the clients' last transactions. A server that has row 0 has them too.
	if err := c.exec(ctx, "LOCK marks, pgbench_accounts; INSERT INTO marks VALUES (0) ON CONFLICT DO NOTHING"); err != nil {
		return fmt.Errorf("no server commits: %w", err)
	}
	for _, s := range c.w.instances {
		var has contents
		err := eventually(ctx, func(ctx context.Context) (err error) {
			if has, err = c.read(ctx, s); err != nil {
				return err
			}
			return c.w.runClient(ctx, "pg_amcheck", "--heapallindexed", pgrig.URL(s.addr))
		})
		if err == nil {
			err = has.check(c.durable)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
		log.Printf("%s has all %d rows, and %d transactions of pgbench, on timeline %d",
			s, len(c.durable), has.transfers, has.timeline)
	}
	log.Printf("%d directories were moved aside", c.aside+c.w.removeAside())
	return nil
}

func (c *postgresClients) read(ctx context.Context, s *server) (has contents, err error) {
	err = c.session(ctx, pgrig.URL(s.addr), func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT ARRAY(SELECT id FROM marks ORDER BY id),
			ARRAY[(SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
			      (SELECT sum(bbalance) FROM pgbench_branches), (SELECT coalesce(sum(delta), 0) FROM pgbench_history)],
			(SELECT count(*) FROM pgbench_history), (SELECT max(('x' || left(name, 8))::bit(32)::int) FROM pg_ls_waldir()
			                                         WHERE name LIKE '%.history')
			FROM marks WHERE id = 0`).Scan(&has.marks, &has.balances, &has.transfers, &has.timeline)
	})
	return has, err
}

func (has contents) check(durable map[int64]bool) error {
	var lost []int64
	for id := range durable {
		if _, found := slices.BinarySearch(has.marks, id); !found {
			lost = append(lost, id)
		}
	}
	switch {
	case len(lost) > 0:
		return fmt.Errorf("%w: %d of %d rows, the first of which is %d", errLost, len(lost), len(durable), slices.Min(lost))
	case slices.Min(has.balances) != slices.Max(has.balances):
		return fmt.Errorf("the balances of accounts, tellers, branches and history differ: %v", has.balances)
	case len(durable) == 0 || has.transfers == 0:
		return errors.New("the clients have committed nothing")
	}
	return nil
}
