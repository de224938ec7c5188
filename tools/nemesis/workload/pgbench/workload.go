// Package pgbench runs three servers under walle postgres, with the first PostgreSQL in PATH or else Debian's. It is a
// violation if a server lacks a row that was acknowledged or seen on a standby, has half a transaction, or fails
// pg_amcheck, or if an operator's routine work causes a failover. It needs Linux. Outbox is a second workload on those servers.
//
// To test it, as root: LONG_TESTS=1 go test -run TestPlantedFaults_Slow/pgbench ./tools/nemesis
package pgbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const stream = "shop"

// Mutant is a planted fault: it confirms WAL on receipt, before the WAL is durable.
var Mutant = &rig.Patch{
	File:  "failover/physical/receiver.go",
	Edits: map[string]string{"r.pieces <- ": "_ = r.Confirm(next); r.pieces <- "},
}

// Workload runs pgbench on the primary. In addition, each server has its own client, which stays with the server after
// it is deposed. That client inserts numbered rows while the server accepts writes, and otherwise reads the newest
// rows.
type Workload struct {
	run      *campaign.Run
	pg       *pgrig.Rig
	service  campaign.Service   // the supervisors
	progress *campaign.Progress // tracks the commits; its Leader is the primary
	next     atomic.Int64
	commits  history.Commits
}

// Prepare starts the servers, and creates the tables.
func (w *Workload) Prepare(ctx context.Context, r *campaign.Run) (err error) {
	program := r.Nodes.Program
	if r.Plant(history.ErrLost.Error()) {
		if program, err = r.Build("cmd/walle", Mutant); err != nil {
			return err
		}
	}
	if err := w.start(ctx, r, program); err != nil {
		return err
	}
	// Wait for each server. A commit does not prove that the standbys can start: with the planted fault, the primary
	// commits even before the first backup exists.
	for _, s := range w.service.Servers {
		if err := r.Site.Await(ctx, urlOf(s)); err != nil {
			return err
		}
	}
	if err := w.exec(ctx, "CREATE TABLE IF NOT EXISTS marks (id bigint PRIMARY KEY); CREATE EXTENSION IF NOT EXISTS amcheck"); err != nil {
		return err
	}
	return rig.Retry(ctx, rig.Patience, func(ctx context.Context) error { return w.client(ctx, "pgbench", "-iq", w.primary()) })
}

// start starts the servers, unless another workload has already started them.
func (w *Workload) start(ctx context.Context, r *campaign.Run, program string) (err error) {
	if w.run != nil {
		return nil
	}
	w.run, w.progress = r, r.Track("PostgreSQL")
	w.progress.Limit = rig.Patience
	if w.pg, err = pgrig.Open(r.Site.Path("postgres"), program); err != nil {
		return err
	}
	w.service = campaign.Service{
		Name: "pg", Instances: 3, Command: w.supervisor,
		Data:  func(s *rig.Server) string { return w.pg.Path(s.Name) },
		Ready: func(ctx context.Context, s *rig.Server) error { return r.Site.Do(ctx, urlOf(s)) },
	}
	if err := r.StartService(&w.service); err != nil {
		return err
	}
	r.AddFaults(w.faults()...)
	r.AddFaults(w.acts()...)
	return errors.Join(w.exec(ctx, "SELECT 1"), // the first primary has created the stream
		r.AddStream(ctx, campaign.Stream{Name: stream, Replicas: 3, Local: "local_bytes = '4MB'"}))
}

// supervisor returns the command of a server. It takes backups often, so that WAL is trimmed.
func (w *Workload) supervisor(s *rig.Server) *exec.Cmd {
	return w.pg.Command(context.Background(), w.pg.Walle, w.pg.Supervisor(w.run.Cluster.URL(), stream, s.Name, s.Host.Addr(0),
		"--lease", w.run.Lease.String(), "--backup-every", "20s", "--keep", "20s", "-c", "shared_buffers=16MB")...)
}

// urlOf returns the connection string of one server, or of the primary among several.
func urlOf(servers ...*rig.Server) string {
	var addrs []string
	for _, s := range servers {
		addrs = append(addrs, s.Host.Addr(0))
	}
	return pgrig.URL(addrs...)
}

func (w *Workload) primary() string { return urlOf(w.service.Servers...) }

// exec repeats statements on the primary until they succeed.
func (w *Workload) exec(ctx context.Context, sql string) error {
	return w.run.Site.Await(ctx, w.primary(), rig.Exec(sql))
}

// client runs a program on the clients' host.
func (w *Workload) client(ctx context.Context, program string, args ...string) error {
	_, err := w.run.Site.Clients.Run(w.pg.Command(ctx, program, args...))
	return err
}

// chores are statements that make the stream end in the middle of a WAL record or of padding, and make the servers
// recycle their WAL.
var chores = []string{
	"SELECT pg_logical_emit_message(true, 'large', repeat('x', 10000000))",
	"SELECT pg_switch_wal()",
	"CHECKPOINT",
	"VACUUM marks, pgbench_branches",
}

// Work runs the clients. pgbench runs one transaction in each Config.Pace.
func (w *Workload) Work(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range w.service.Servers {
		running.Go(func() {
			for w.run.Rest(ctx, 10) {
				_ = w.run.Site.Do(ctx, urlOf(s), func(ctx context.Context, conn *pgx.Conn) error { return w.mark(ctx, s, conn) })
			}
		})
	}
	running.Go(func() {
		// Run pgbench again and again, because it exits at each failover.
		for rate := fmt.Sprint("--rate=", 1/w.run.Pace.Seconds()); w.run.Rest(ctx, 10); {
			_ = w.client(ctx, "pgbench", "--no-vacuum", "--client=4", "--time=60", rate, w.primary())
		}
	})
	for i := 0; w.run.Rest(ctx, 100); i++ {
		_ = w.exec(ctx, chores[i%len(chores)])
		w.removeOldDirectories()
	}
}

func (w *Workload) removeOldDirectories() {
	aside, _ := filepath.Glob(w.pg.Path("*.old-*"))
	for _, dir := range aside {
		w.run.Count("directories moved aside", 1)
		_ = os.RemoveAll(dir) // after an error, the next call tries again
	}
}

func (w *Workload) mark(ctx context.Context, s *rig.Server, conn *pgx.Conn) error {
	for committed := false; w.run.Rest(ctx, 1); {
		sent, standby := w.run.Now(), conn.PgConn().ParameterStatus("in_hot_standby") == "on"
		sql, arg := "INSERT INTO marks VALUES ($1) RETURNING id", w.next.Add(1)
		if standby {
			sql, arg = "SELECT id FROM marks WHERE pg_is_in_recovery() ORDER BY id DESC LIMIT $1", 10
		}
		rows, _ := conn.Query(ctx, sql, arg)
		ids, err := pgx.CollectRows(rows, pgx.RowTo[int64])
		if err != nil {
			if committed && ctx.Err() == nil {
				w.run.LeaderFailed(stream, sent, fmt.Sprintf("%s has stopped being the primary: %v", s, err))
			}
			return err
		}
		w.commits.Saw(ids...)
		if !standby {
			committed = true
			w.progress.Leader.Store(s)
			w.progress.Succeeded(sent)
		}
	}
	return nil
}

const contents = `SELECT ARRAY(SELECT id FROM marks ORDER BY id),
	ARRAY[(SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
	      (SELECT sum(bbalance) FROM pgbench_branches), (SELECT coalesce(sum(delta), 0) FROM pgbench_history)],
	(SELECT count(*) FROM pgbench_history)
	FROM marks WHERE id = 0`

// Recover waits until pgbench has committed a transaction. In a short run, it may not have had the chance yet.
func (w *Workload) Recover(ctx context.Context) error {
	return w.run.Site.Await(ctx, w.primary(), rig.Holds("SELECT EXISTS (SELECT FROM pgbench_history)"))
}

// Judge checks what each server has.
func (w *Workload) Judge(ctx context.Context) error {
	// The lock waits for the clients' last transactions. So a server that has row 0 also has those transactions.
	if err := w.exec(ctx, "LOCK marks, pgbench_accounts; INSERT INTO marks VALUES (0) ON CONFLICT DO NOTHING"); err != nil {
		return fmt.Errorf("no server commits: %w", err)
	}
	for _, s := range w.service.Servers {
		var has history.Database
		err := w.run.Site.Await(ctx, urlOf(s), rig.Scan(contents, &has.Marks, &has.Balances, &has.Transfers),
			func(ctx context.Context, _ *pgx.Conn) error {
				return w.client(ctx, "pg_amcheck", "--heapallindexed", urlOf(s))
			})
		if err == nil {
			err = w.commits.Check(has)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
		w.run.Say("%s has all %d rows, and %d transactions of pgbench", s, len(has.Marks), has.Transfers)
	}
	return nil
}
