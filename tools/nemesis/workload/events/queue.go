package events

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// IdleQueue is a workload with a queue that has one entry in each state, and that no worker touches during the faults.
// In the end, each entry must still have its state, its attempts and its error, and a receipt from the start must
// still be valid.
type IdleQueue struct {
	run      *campaign.Run
	receipts []string // the receipts of the first attempts of entries 1 to 4; entry 5 is never received
}

const (
	deliveries = `SELECT string_agg(concat_ws(' ', entry_id, state, attempts, error), ', ' ORDER BY entry_id)
		FROM walle.deliveries WHERE consumer = 'idle_workers'`
	// Entry 4 is done.
	wantedDeliveries = "1 parked 2 twice, 2 delayed 1 later, 3 in_flight 1"
	changedState     = "the queue has not kept its state"
)

// Prepare brings the entries into their states.
func (w *IdleQueue) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run = r
	var second []string
	steps := []rig.Step{
		rig.Exec("DROP STREAM IF EXISTS idle CASCADE", "CREATE STREAM idle (n int) WITH (writers = 'any')",
			"CREATE CONSUMER idle_workers ON idle WITH (readers = 'any', timeout = '1d', max_attempts = 2)",
			"INSERT INTO idle (n) SELECT generate_series(1, 5)"),
		receive(&w.receipts, 1, 2, 3, 4),
		answer("ACK", &w.receipts, 3, ""),
		answer("RETRY", &w.receipts, 1, "AFTER '1d' ERROR 'later'"),
		answer("RETRY", &w.receipts, 0, "AFTER '0s' ERROR 'once'"),
		receive(&second, 1),
		answer("RETRY", &second, 0, "ERROR 'twice'"),
		unchanged,
	}
	if r.Plant(changedState) { // the planted fault forgets the attempts
		steps = append(steps, rig.Exec("RETRY CONSUMER idle_workers PARKED ALL"))
	}
	return r.Operator(ctx).Anywhere("fill the idle queue", steps...)
}

// Work has no clients.
func (w *IdleQueue) Work(context.Context) {}

// Judge compares the states, and finishes what can be finished.
func (w *IdleQueue) Judge(ctx context.Context) error {
	o := w.run.Operator(ctx)
	if err := o.Everywhere("the idle queue", unchanged); err != nil {
		return err
	}
	return w.run.Site.Do(ctx, w.run.Cluster.URL(), answer("ACK", &w.receipts, 2, ""), receive(new([]string), 5),
		rig.Exec("RETRY CONSUMER idle_workers PARKED ALL"), receive(new([]string), 1))
}

func unchanged(ctx context.Context, conn *pgx.Conn) error {
	var got string
	err := conn.QueryRow(ctx, deliveries).Scan(&got)
	if err == nil && got != wantedDeliveries {
		return fmt.Errorf("%w: %s: it has %q, not %q", rig.ErrWrong, changedState, got, wantedDeliveries)
	}
	return err
}

// receive returns a step that fails unless RECEIVE delivers exactly these entries next.
func receive(receipts *[]string, want ...int64) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, "RECEIVE FROM idle_workers LIMIT $1 WAIT '30s'", len(want)) // CollectRows returns the error
		jobs, err := pgx.CollectRows(rows, pgx.RowToMap)
		var got []int64
		*receipts = nil
		for _, job := range jobs {
			got, *receipts = append(got, job["entry_id"].(int64)), append(*receipts, job["receipt"].(string))
		}
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("%s: it delivers %v, not %v", changedState, got, want)
		}
		return err
	}
}

// answer returns a step that sends an ACK or a RETRY with receipt i, and fails unless the receipt is accepted.
func answer(verb string, receipts *[]string, i int, clauses string) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, verb+" CONSUMER idle_workers RECEIPTS $1 "+clauses, (*receipts)[i:i+1])
		refused, err := pgx.CollectRows(rows, pgx.RowToMap)
		if len(refused) > 0 {
			return fmt.Errorf("%s: %s does not count: %v", changedState, verb, refused)
		}
		return err
	}
}
