//go:build linux

package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
)

const (
	// slots is how many tables are in use at a time.
	slots = 3
	// roundPause is the time between two rounds of a session: an INSERT, or a RECEIVE with its ACK.
	roundPause = 300 * time.Millisecond
	// roundTimeout limits every round, even on a pod that is excused from holdLimit.
	roundTimeout = 15 * time.Second
)

// tables is a workload in which every pod inserts rows into tables whose sequencers run on other pods, and processes
// the rows as jobs. An append to a claimed stream needs only the nodes' connections for replication. This workload also
// needs their connections for calls.
//
// Each new pod creates a table and inserts the first row, which makes that pod the table's sequencer. The table then
// replaces the previous one in the pod's slot.
type tables struct {
	world   *world
	access  access
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	rolling atomic.Bool // a rollout is under way, so holdLimit applies; in other steps, rows may wait for moving replicas

	mu       sync.Mutex // guards what follows
	inUse    [slots]string
	serial   int64              // the number given to the last table or row
	acked    map[string][]int64 // the rows of each table
	received map[int64]bool     // the rows that have come as jobs
	longest  time.Duration      // the longest that a pod has delayed a row, since the last report
}

func startTables(w *world, a access) *tables {
	t := &tables{world: w, access: a, acked: make(map[string][]int64), received: make(map[int64]bool)}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

func (t *tables) stop() {
	t.cancel()
	t.running.Wait()
}

// use runs the workload on a pod, from when the pod is ready until it is gone.
func (t *tables) use(p *pod) {
	ctx, cancel := context.WithCancel(t.ctx)
	t.running.Go(func() {
		defer cancel()
		select {
		case <-p.gone:
		case <-ctx.Done():
		}
	})
	t.running.Go(func() {
		if p.awaitReady(ctx) != nil {
			return
		}
		referee := &referee{pod: p, access: t.access, owing: make(map[string]debt)}
		t.running.Go(func() { t.judge(ctx, referee) })
		for slot := range slots {
			t.repeat(ctx, referee, fmt.Sprint("rows in slot ", slot), func(ctx context.Context, conn *pgx.Conn) error {
				return t.onTable(ctx, conn, slot, t.insert)
			})
			t.repeat(ctx, referee, fmt.Sprint("jobs in slot ", slot), func(ctx context.Context, conn *pgx.Conn) error {
				return t.onTable(ctx, conn, slot, t.work)
			})
		}
		s := &session{access: t.access, pod: p}
		defer s.close()
		create := func(ctx context.Context, conn *pgx.Conn) error { return t.create(ctx, conn, p.ordinal%slots) }
		_ = await(ctx, func() error { return s.run(ctx, create) }) // this fails only if the pod is deleted first
	})
}

// repeat runs rounds in a session of their own on the referee's pod, in the background, until ctx ends.
func (t *tables) repeat(ctx context.Context, r *referee, task string, round func(context.Context, *pgx.Conn) error) {
	t.running.Go(func() {
		s := &session{access: t.access, pod: r.pod}
		defer s.close()
		for backoff.Sleep(ctx, roundPause) {
			r.begin(task)
			r.end(task, s.run(ctx, round))
		}
	})
}

func (t *tables) next() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.serial++
	return t.serial
}

func (t *tables) create(ctx context.Context, conn *pgx.Conn, slot int) error {
	table := fmt.Sprint("rows_", t.next())
	for _, statement := range []string{
		"CREATE TABLE %s (id bigint)",
		"CREATE CONSUMER %[1]s_jobs ON %[1]s WITH (readers = 'any', timeout = '5s', max_attempts = 100)",
	} {
		if _, err := conn.Exec(ctx, fmt.Sprintf(statement, table)); err != nil {
			return err
		}
	}
	if err := t.insert(ctx, conn, table); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inUse[slot] = table
	return nil
}

// onTable calls the given function with the table in a slot, if the slot has a table yet.
func (t *tables) onTable(
	ctx context.Context, conn *pgx.Conn, slot int, use func(context.Context, *pgx.Conn, string) error,
) error {
	t.mu.Lock()
	table := t.inUse[slot]
	t.mu.Unlock()
	if table == "" {
		return nil
	}
	return use(ctx, conn, table)
}

// insert inserts a new row. It never retries, so a table must not contain a row twice.
func (t *tables) insert(ctx context.Context, conn *pgx.Conn, table string) error {
	id := t.next()
	if _, err := conn.Exec(ctx, "INSERT INTO "+table+" VALUES ($1)", id); err != nil {
		return fmt.Errorf("insert into %s: %w", table, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.acked[table] = append(t.acked[table], id)
	return nil
}

// work receives the jobs of a table that are ready, and acknowledges them.
func (t *tables) work(ctx context.Context, conn *pgx.Conn, table string) error {
	var id int64
	var receipt string
	var receipts []string
	rows, _ := conn.Query(ctx, "RECEIVE id, delivery.receipt FROM "+table+"_jobs LIMIT 100")
	_, err := pgx.ForEachRow(rows, []any{&id, &receipt}, func() error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.received[id], receipts = true, append(receipts, receipt)
		return nil
	})
	if err == nil && receipts != nil {
		_, err = conn.Exec(ctx, "ACK CONSUMER "+table+"_jobs RECEIPTS $1", receipts)
	}
	if err != nil {
		return fmt.Errorf("work on %s: %w", table, err)
	}
	return nil
}

// judge ends the scenario if a pod delays a row for too long during a rollout. It returns when ctx ends.
func (t *tables) judge(ctx context.Context, r *referee) {
	for backoff.Sleep(ctx, 400*time.Millisecond) {
		held, waits := r.held(ctx)
		t.mu.Lock()
		t.longest = max(t.longest, held)
		t.mu.Unlock()
		if held > holdLimit && t.rolling.Load() {
			t.world.fail(fmt.Errorf("pod %s is ready and connected, but has refused or held a row for %v:\n%s",
				r.pod.name, held.Round(time.Millisecond), strings.Join(waits, "\n")))
			return
		}
	}
}

func (t *tables) report() {
	t.mu.Lock()
	defer t.mu.Unlock()
	say("  %d jobs in %d tables; a connected pod has held a row for at most %v",
		len(t.received), len(t.acked), t.longest.Round(time.Millisecond))
	t.longest = 0
}

// check demands that each acknowledged row is in its table once, and has come as a job. Call it after stop.
func (t *tables) check(ctx context.Context, p *pod) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s := &session{access: t.access, pod: p}
	defer s.close()
	total := 0
	for _, table := range slices.Sorted(maps.Keys(t.acked)) {
		total += len(t.acked[table])
		err := await(ctx, func() error { // retry, because jobs that a deleted pod has delivered have to time out first
			return s.run(ctx, func(ctx context.Context, conn *pgx.Conn) error { return t.checkTable(ctx, conn, table) })
		})
		if err != nil {
			return err
		}
	}
	say("all %d acknowledged rows are in their tables once, and have come as jobs", total)
	return nil
}

func (t *tables) checkTable(ctx context.Context, conn *pgx.Conn, table string) error {
	if err := t.work(ctx, conn, table); err != nil {
		return err
	}
	rows, _ := conn.Query(ctx, "SELECT id FROM "+table+" ORDER BY id")
	stored, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	if err != nil {
		return err
	}
	if len(slices.Compact(slices.Clone(stored))) < len(stored) {
		return fmt.Errorf("%s has a row twice: %v", table, stored)
	}
	for _, id := range t.acked[table] {
		if _, found := slices.BinarySearch(stored, id); !found || !t.received[id] {
			return fmt.Errorf("row %d of %s was acknowledged; stored: %v, received: %v", id, table, found, t.received[id])
		}
	}
	return nil
}
