package streams

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A worker receives entries of a queue, and mostly acknowledges them. Its receipts outlive its sessions.
type worker struct {
	run   run
	queue *queue
	who   string
	rand  *rand.Rand
	conn  *pgx.Conn // nil between sessions
}

// A job is a delivery that its worker still has.
type job struct {
	history.Delivery
	receipt string
}

// poisoned reports whether the job's entry always fails. Such entries make sure that some jobs are parked.
func (j *job) poisoned() bool { return j.Entry%997 == 20 }

// live runs until ctx ends.
func (w *worker) live(ctx context.Context) {
	defer w.leave()
	for w.run.Rest(ctx, 5) {
		if w.connected(ctx) {
			jobs, _ := w.receive(ctx, 1+w.rand.IntN(20), 200*time.Millisecond) // receive has already counted the error
			w.handle(ctx, jobs)
			w.record(jobs)
		}
	}
}

// connected reports whether the worker has a session. Now and then it moves to another node.
func (w *worker) connected(ctx context.Context) bool {
	if w.conn == nil || w.rand.IntN(50) == 0 {
		w.leave()
		w.conn, _ = w.run.open(ctx, w.run.anyNode(w.rand), settings) // open has already counted the error
	}
	return w.conn != nil
}

func (w *worker) leave() {
	if w.conn != nil {
		drop(w.conn)
		w.conn = nil
	}
}

func (w *worker) handle(ctx context.Context, jobs []*job) {
	switch w.rand.IntN(100) {
	case 0: // the worker crashes
		return
	case 1: // the worker's ACK races with the timeout
		backoff.Sleep(ctx, workTimeout)
	case 2: // the worker asks for more time, and may overrun that too
		backoff.Sleep(ctx, workTimeout/2)
		w.renew(ctx, jobs)
		backoff.Sleep(ctx, time.Duration(w.rand.Int64N(int64(workTimeout)*3/2)))
	}
	var done, failed []*job
	for _, j := range jobs {
		j.Returned = j.poisoned() || w.rand.IntN(30) == 0
		if j.Returned {
			failed = append(failed, j)
		} else {
			done = append(done, j)
		}
	}
	if w.connected(ctx) {
		_, _ = w.send(ctx, "RETRY", failed) // if the RETRY fails, the jobs time out
	}
	for range 3 {
		if w.connected(ctx) && w.acknowledge(ctx, done) == nil {
			return
		}
	}
}

// drain acknowledges entries until none is ready.
func (w *worker) drain(ctx context.Context) error {
	for ctx.Err() == nil {
		jobs, err := w.receive(ctx, 1000, 0)
		if len(jobs) == 0 {
			return err
		}
		err = w.acknowledge(ctx, jobs)
		w.record(jobs)
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (w *worker) record(jobs []*job) {
	for _, j := range jobs {
		w.queue.Delivered(j.Delivery)
	}
}

func (w *worker) receive(ctx context.Context, most int, wait time.Duration) ([]*job, error) {
	ctx, stop := limit(ctx, w.conn, wait+patience)
	defer stop()
	call := w.run.Now()
	rows, _ := w.conn.Query(ctx, "RECEIVE FROM "+w.queue.Name+" LIMIT $1 WAIT $2", most, wait) // CollectRows returns the error
	jobs, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (*job, error) {
		j := &job{Delivery: history.Delivery{Span: history.Span{Call: call, Return: w.run.Now()}, Who: w.who}}
		var term int64
		var data []byte
		skipped := make([]any, len(row.RawValues())-5)
		err := row.Scan(slices.Concat([]any{&j.Entry, &term}, skipped, []any{&data, &j.Attempt, &j.receipt})...)
		if err == nil {
			w.queue.stream.Observe(j.Entry, history.Entry{Term: term, Digest: history.Digest(data)}, w.who)
		}
		return j, err
	})
	return jobs, w.check("RECEIVE", err)
}

func (w *worker) renew(ctx context.Context, jobs []*job) {
	call := w.run.Now()
	reasons, err := w.send(ctx, "RENEW", jobs)
	for _, j := range jobs {
		if err == nil && reasons[j.receipt] == "" {
			j.Renewed = call
		}
	}
}

// acknowledge sends an ACK for jobs, and records its outcome. It may be called again after an error.
func (w *worker) acknowledge(ctx context.Context, jobs []*job) error {
	call := w.run.Now()
	reasons, err := w.send(ctx, "ACK", jobs)
	for _, j := range jobs {
		if j.Ack == nil {
			j.Ack = &history.Ack{Span: history.Span{Call: call}, To: j.Entry}
		}
		j.Ack.Return = w.run.Now()
		switch reason := reasons[j.receipt]; {
		case err != nil, reason == "done": // an earlier try or another worker may have acknowledged it
			j.Ack.Outcome = history.Unknown
		case reason == "":
			j.Ack.Outcome = history.Applied
			w.run.Count("entries worked", 1)
			w.queue.progress.Succeeded(call)
		default:
			j.Ack.Outcome = history.NotApplied
		}
	}
	return err
}

// send runs a statement with the receipts of jobs, and returns the reason for each receipt that was rejected.
func (w *worker) send(ctx context.Context, verb string, jobs []*job) (map[string]string, error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	ctx, stop := limit(ctx, w.conn, patience)
	defer stop()
	var receipts []string
	for _, j := range jobs {
		receipts = append(receipts, j.receipt)
	}
	var receipt, reason string
	reasons := map[string]string{}
	rows, _ := w.conn.Query(ctx, fmt.Sprintf("%s CONSUMER %s RECEIPTS $1", verb, w.queue.Name), receipts)
	_, err := pgx.ForEachRow(rows, []any{&receipt, nil, &reason}, func() error {
		reasons[receipt] = reason
		return nil
	})
	return reasons, w.check(verb, err)
}

// check counts an error, and ends the session after it. SQLSTATE 22023 is a violation, because all receipts are
// genuine and no entry is trimmed.
func (w *worker) check(verb string, err error) error {
	if err == nil {
		return nil
	}
	w.run.Refused(verb, err)
	if rig.Code(err) == "22023" {
		w.queue.stream.Complain("%s of %s: %v", verb, w.who, err)
	}
	w.leave()
	return err
}
