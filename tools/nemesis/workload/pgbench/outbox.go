package pgbench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// OutboxMutant is a planted fault: the relay appends a batch whose commit is not yet durable beyond the primary.
var OutboxMutant = &rig.Patch{
	File:  "cmd/walle/outbox/table.go",
	Edits: map[string]string{"synchronous_commit = on": "synchronous_commit = local"},
}

// Outbox is a workload with two relays of "walle outbox". Clients insert each row both into the outbox and into the
// table "sent". In the end, the stream must equal that table. Half of the clients do not wait until their commits are
// durable, so that failovers undo rows which a relay has seen.
type Outbox struct {
	Database *Workload // has the servers; it need not be among the run's workloads

	run      *campaign.Run
	relays   campaign.Service
	progress *campaign.Progress // tracks the rows that reach the stream
	next     atomic.Int64       // numbers the rows
	latest   atomic.Int64       // a row whose commit has returned
	audited  int64              // the last entry that audit has checked
}

const outboxTables = `
CREATE TABLE IF NOT EXISTS sent (n bigint PRIMARY KEY, follows bigint);
CREATE TABLE IF NOT EXISTS outbox (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n bigint, follows bigint, began bigint)`

// Prepare starts the servers and the relays.
func (o *Outbox) Prepare(ctx context.Context, r *campaign.Run) (err error) {
	o.run, o.progress = r, r.Track("the outbox")
	o.progress.Limit = rig.Patience
	program := r.Nodes.Program
	o.relays = campaign.Service{Name: "relay", Instances: 2, Command: func(s *rig.Server) *exec.Cmd {
		return exec.Command(program, "outbox", "--dsn", r.Cluster.URL(), "--from", o.Database.primary(),
			"--name", s.Name, "--lease", r.Lease.String(), "--timeout=5s", "--move-existing", "outbox", "relayed")
	}}
	if r.Plant(history.ErrUncommitted.Error()) {
		if program, err = r.Build("cmd/walle", OutboxMutant); err != nil {
			return err
		}
		// The relays notice the loss too, and exit. Excuse that, because the planted fault tests the workload's own
		// check.
		o.relays.Excused = func(int) bool { return true }
	}
	if err := o.Database.start(ctx, r, r.Nodes.Program); err != nil {
		return err
	}
	err = errors.Join(o.Database.exec(ctx, outboxTables), r.AddStream(ctx, campaign.Stream{Name: "relayed", Replicas: 3},
		"CREATE STREAM IF NOT EXISTS relayed (n bigint, follows bigint, began bigint)"))
	if err != nil {
		return err
	}
	return r.StartService(&o.relays)
}

// Work runs two clients for each server, and checks new entries as they arrive. The clients stay with their server
// even when it is deposed.
func (o *Outbox) Work(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range o.Database.service.Servers {
		for _, durable := range []bool{true, false} {
			running.Go(func() {
				for o.run.Rest(ctx, 10) {
					_ = o.run.Site.Do(ctx, urlOf(s), rig.Exec(fmt.Sprint("SET synchronous_commit = ", durable)),
						func(ctx context.Context, conn *pgx.Conn) error { return o.write(ctx, s, conn, durable) })
				}
			})
		}
	}
	for o.run.Rest(ctx, 20) {
		o.audit(ctx)
		o.Database.removeOldDirectories()
	}
}

const insertTwo = `WITH rows AS (INSERT INTO outbox (n, follows, began) VALUES ($1, $2, $3), ($1::bigint + 1, $1, $3) RETURNING n, follows)
INSERT INTO sent TABLE rows`

// write runs transactions while the server is a primary. Some transactions commit late, after rows with higher ids,
// and some roll back.
func (o *Outbox) write(ctx context.Context, s *rig.Server, conn *pgx.Conn, durable bool) error {
	for o.run.Rest(ctx, 1) {
		if conn.PgConn().ParameterStatus("in_hot_standby") == "on" {
			if err := conn.Ping(ctx); err != nil { // the answer to the ping updates in_hot_standby after a promotion
				return err
			}
			continue
		}
		began, last := o.run.Now(), o.next.Add(2)
		tx, err := conn.Begin(ctx)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, insertTwo, last-1, o.latest.Load(), int64(began)); err != nil {
			return err
		}
		switch rand.N(20) {
		case 0:
			_ = tx.Rollback(ctx) // if the rollback fails, so does the next transaction
			continue
		case 1:
			o.run.Rest(ctx, 10)
		}
		if err := tx.Commit(ctx); err != nil {
			return err
		}
		o.latest.Store(last)
		if durable {
			o.Database.progress.Leader.Store(s)
			o.Database.progress.Succeeded(began)
		}
	}
	return nil
}

// audit checks that the rows of new entries are committed, and have left the outbox. If WALLE or PostgreSQL does not
// answer, a later call checks those entries.
func (o *Outbox) audit(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	var entries, committed []history.OutboxRow
	var began int64
	var writer string
	recent := fmt.Sprint(" FROM relayed WHERE entry_id > ", o.audited)
	err := o.run.Site.Do(ctx, o.run.Cluster.URL(),
		rig.Scan("SELECT coalesce(max(began), 0)"+recent, &began),
		scanRows(&entries, "SELECT n, follows"+recent+" ORDER BY entry_id"),
		rig.Scan("SELECT coalesce(min(writer), '') FROM walle.writers WHERE stream = 'relayed'", &writer))
	if err != nil || len(entries) == 0 {
		return
	}
	var numbers []int64
	for _, row := range entries {
		numbers = append(numbers, row.N)
	}
	// The commit that follows the query proves that the server was not a deposed primary.
	err = o.run.Site.Do(ctx, o.Database.primary(),
		scanRows(&committed, "SELECT n, follows FROM sent WHERE n = ANY ($1) EXCEPT SELECT n, follows FROM outbox", numbers),
		rig.Exec("SELECT pg_logical_emit_message(true, '', '')"))
	if err != nil {
		return
	}
	if err := history.CheckRelayed(committed, entries); err != nil {
		o.run.Fail("after entry %d: %v", o.audited, err)
	}
	o.audited += int64(len(entries))
	o.run.Count("rows relayed", len(entries))
	o.progress.Succeeded(time.Duration(began))
	for _, s := range o.relays.Servers {
		if strings.HasPrefix(writer, s.Name+" ") {
			o.progress.Leader.Store(s)
		}
	}
}

func scanRows(into *[]history.OutboxRow, query string, args ...any) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) (err error) {
		rows, _ := conn.Query(ctx, query, args...)
		*into, err = pgx.CollectRows(rows, pgx.RowToStructByPos[history.OutboxRow])
		return err
	}
}

// Judge waits until the outbox is empty, and compares the whole stream.
func (o *Outbox) Judge(ctx context.Context) error {
	var committed, entries []history.OutboxRow
	err := o.run.Site.Await(ctx, o.Database.primary(),
		rig.Exec("LOCK sent; SELECT pg_logical_emit_message(true, '', '')"), // waits for the clients' last transactions
		rig.Holds("SELECT batch IS NULL AND NOT EXISTS (TABLE outbox) FROM outbox_walle"),
		scanRows(&committed, "SELECT n, follows FROM sent"))
	if err != nil {
		return fmt.Errorf("the outbox does not become empty: %w", err)
	}
	err = o.run.Site.Await(ctx, o.run.Cluster.URL(), rig.Exec("SET read_consistency = 'linearizable'"),
		scanRows(&entries, "SELECT n, follows FROM relayed ORDER BY entry_id"))
	if err != nil {
		return err
	}
	o.run.Say("of %d rows, %d are committed, and %d are in the stream", o.next.Load(), len(committed), len(entries))
	return history.CheckRelayed(committed, entries)
}
