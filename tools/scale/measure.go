package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/contest"
	"github.com/walle-log/walle/tools/rig"
)

// measurement takes the figures, one step after the other.
type measurement struct {
	options
	cluster *rig.Cluster
	table   contest.Table
	empty   usage // the nodes' usage before the first stream
}

const (
	sessions = 16   // how many sessions create and drop at the same time
	batch    = 100  // how many statements they send in one Query message
	large    = 1500 // the number of statements in the large Query message
)

func (m *measurement) create(ctx context.Context) error {
	m.empty = usageOf(m.cluster)
	alone, err := m.one(ctx, "CREATE STREAM first_%d", "DROP STREAM first_%d")
	if err != nil {
		return err
	}
	m.tell("CREATE STREAM, no other streams", "%.1f ms", ms(alone))
	conn, err := connect(ctx, m.cluster.Nodes[0])
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	began := time.Now()
	if _, err := conn.Exec(ctx, statements("CREATE STREAM batch_%d", 0, large)); err != nil {
		return err
	}
	m.tell(fmt.Sprintf("CREATE STREAM, %d in one message", large), "%.2f ms each", ms(time.Since(began))/large)
	return m.all(ctx, "CREATE STREAM", "CREATE STREAM s%06d")
}

func (m *measurement) drop(ctx context.Context) error {
	return m.all(ctx, "DROP STREAM", "DROP STREAM s%06d")
}

// measurement.all runs a statement once for each stream, spread over several sessions, and reports the rate.
func (m *measurement) all(ctx context.Context, what, statement string) error {
	before, began := usageOf(m.cluster), time.Now()
	group, ctx := errgroup.WithContext(ctx)
	for s := range sessions {
		group.Go(func() error {
			conn, err := connect(ctx, m.cluster.Nodes[s%m.nodes])
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			for from := s * batch; from < m.streams; from += sessions * batch {
				if _, err := conn.Exec(ctx, statements(statement, from, min(from+batch, m.streams))); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	took, used := time.Since(began), usageOf(m.cluster).since(before)
	m.tell(fmt.Sprintf("%s, %d in %d sessions", what, m.streams, sessions), "%.0f/s, %.2f ms of processor time each",
		float64(m.streams)/took.Seconds(), ms(used.processor)/float64(m.streams))
	return nil
}

func statements(format string, from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&b, format+";", i)
	}
	return b.String()
}

func (m *measurement) memory(context.Context) error {
	used := usageOf(m.cluster).since(m.empty)
	m.tell("memory of all nodes", "%.1f kB a stream", float64(used.memory)/1e3/float64(m.streams))
	return nil
}

// measurement.one runs a statement many times, and returns its median time. After each run it executes the statement
// undo, which is not timed.
func (m *measurement) one(ctx context.Context, statement, undo string) (time.Duration, error) {
	conn, err := connect(ctx, m.cluster.Nodes[1])
	if err != nil {
		return 0, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	var took []time.Duration
	for i := range 51 {
		began := time.Now()
		if _, err := conn.Exec(ctx, fmt.Sprintf(statement, i)); err != nil {
			return 0, err
		}
		took = append(took, time.Since(began))
		if undo != "" {
			if _, err := conn.Exec(ctx, fmt.Sprintf(undo, i)); err != nil {
				return 0, err
			}
		}
	}
	return contest.Median(took), nil
}

// listTables is what psql sends for \dt.
const listTables = `SELECT n.nspname as "Schema", c.relname as "Name",
  CASE c.relkind WHEN 'r' THEN 'table' WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' WHEN 'i' THEN 'index' WHEN 'S' THEN 'sequence' WHEN 't' THEN 'TOAST table' WHEN 'f' THEN 'foreign table' WHEN 'p' THEN 'partitioned table' WHEN 'I' THEN 'partitioned index' END as "Type",
  pg_catalog.pg_get_userbyid(c.relowner) as "Owner"
FROM pg_catalog.pg_class c
     LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
     LEFT JOIN pg_catalog.pg_am am ON am.oid = c.relam
WHERE c.relkind IN ('r','p','')
      AND n.nspname <> 'pg_catalog'
      AND n.nspname !~ '^pg_toast'
      AND n.nspname <> 'information_schema'
  AND pg_catalog.pg_table_is_visible(c.oid)
ORDER BY 1,2`

func (m *measurement) statements(ctx context.Context) error {
	one, err := m.one(ctx, "CREATE STREAM last_%d", "DROP STREAM last_%d")
	if err != nil {
		return err
	}
	m.tell("CREATE STREAM, one more", "%.1f ms", ms(one))
	conn, err := connect(ctx, m.cluster.Nodes[2%m.nodes])
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	for _, q := range []struct{ name, text string }{
		{`\dt`, listTables},
		{"SELECT count(*) FROM walle.streams", "SELECT count(*) FROM walle.streams"},
		{"SELECT count(*) FROM walle.replicas", "SELECT count(*) FROM walle.replicas"},
		{"SELECT * FROM walle.streams WHERE name = …", "SELECT * FROM walle.streams WHERE name = 's000001'"},
		{"SELECT * FROM walle.streams", "SELECT * FROM walle.streams"},
	} {
		began := time.Now()
		if _, err := conn.Exec(ctx, q.text); err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		m.tell(q.name, "%.0f ms", ms(time.Since(began)))
	}
	return nil
}

// restart measures how long one node takes to restart after a crash, and then how long all nodes take.
func (m *measurement) restart(ctx context.Context) error {
	last := m.cluster.Nodes[m.nodes-1]
	last.Kill()()
	if err := m.timeStart(ctx, "one node is ready after a crash", last); err != nil {
		return err
	}
	var ups []func()
	for _, n := range m.cluster.Members() {
		ups = append(ups, n.Kill())
	}
	for _, up := range ups {
		up()
	}
	return m.timeStart(ctx, "all nodes are ready after a crash of all", m.cluster.Members()...)
}

func (m *measurement) join(ctx context.Context) error {
	added := m.cluster.Nodes[m.nodes]
	added.Occupy()
	return m.timeStart(ctx, "a node that joins is ready", added)
}

// watchIdle measures the cluster without clients.
func (m *measurement) watchIdle(ctx context.Context) error {
	if err := sleep(ctx, 30*time.Second); err != nil { // replicas compare their state after a start
		return err
	}
	before := usageOf(m.cluster)
	if err := sleep(ctx, m.idle); err != nil {
		return err
	}
	used, nodes := usageOf(m.cluster).since(before), float64(m.nodes)
	m.tell("without load, each node", "%.1f %% of a core, %.2f MB written to disk and %.2f MB to files and sockets a minute",
		100*used.processor.Seconds()/m.idle.Seconds()/nodes, mb(used.disk)/nodes/m.idle.Minutes(), mb(used.written)/nodes/m.idle.Minutes())
	return nil
}

func (m *measurement) watchDrain(ctx context.Context) error {
	conn, err := connect(ctx, m.cluster.Nodes[0])
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	left := func() (n int, err error) {
		err = conn.QueryRow(ctx, "SELECT streams FROM walle.nodes WHERE name = 'n2'").Scan(&n)
		return n, err
	}
	all, err := left()
	if err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "ALTER NODE n2 DRAIN"); err != nil {
		return err
	}
	before, began, now := usageOf(m.cluster), time.Now(), all
	for now > 0 && time.Since(began) < m.drain {
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
		if now, err = left(); err != nil {
			return err
		}
	}
	took, used := time.Since(began), usageOf(m.cluster).since(before)
	gone := max(1, all-now)
	rate := float64(gone) / took.Seconds()
	m.tell("ALTER NODE … DRAIN", "%.0f replicas/s, %.1f ms of processor time each; all %d take %.0f s", rate, ms(used.processor)/float64(gone), all, float64(all)/rate)
	_, err = conn.Exec(ctx, "ALTER NODE n2 CANCEL")
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	backoff.Sleep(ctx, d)
	return ctx.Err()
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }
func mb(bytes int64) float64     { return float64(bytes) / 1e6 }
