package client

import (
	"context"
	"fmt"
)

type report struct {
	verdict
	receipt string
	outcome chan error // buffered, so that sending the outcome never blocks
}

// reporter sends a worker's verdicts on its deliveries to whichever node answers. Reports that arrive while a
// statement is running are batched into the next statement.
type reporter struct {
	pool    *workPool
	waiting chan report // if it is full, send waits
}

// startReporter returns a reporter that calls fail if the cluster refuses a statement.
func (w *worker) startReporter(fail func(error)) *reporter {
	r := &reporter{pool: w.pool, waiting: make(chan report, w.opts.Handlers)}
	w.pool.running.Go(func() {
		for first := range r.waiting {
			groups := map[verdict][]report{}
			for _, next := range gather(first, r.waiting, maxBatch) {
				groups[next.verdict] = append(groups[next.verdict], next)
			}
			for v, group := range groups {
				if err := r.execute(v, group); err != nil {
					fail(err)
				}
			}
		}
	})
	return r
}

// close must follow the last send, and precede the closing of the pool.
func (r *reporter) close() { close(r.waiting) }

// send reports a verdict, and returns nil once the cluster has accepted the receipt.
func (r *reporter) send(ctx context.Context, v verdict, receipt string) error {
	outcome := make(chan error, 1)
	select {
	case r.waiting <- report{v, receipt, outcome}:
	case <-ctx.Done():
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// execute runs one statement, and gives each report its outcome.
func (r *reporter) execute(v verdict, group []report) error {
	receipts := make([]string, len(group))
	for i, report := range group {
		receipts[i] = report.receipt
	}
	var refused [][][]byte
	err := r.pool.report(func(conn *conn) (err error) {
		refused, err = v.send(conn, r.pool.consumer, receipts)
		return err
	})
	reasons := map[string]string{}
	for _, row := range refused {
		reasons[string(row[0])] = string(row[2])
	}
	for _, report := range group {
		if reason := reasons[report.receipt]; reason == "" || reason == "done" && v.verb == "ACK" {
			report.outcome <- err
		} else if reason == "cancelled" {
			report.outcome <- ErrCancelled
		} else {
			report.outcome <- fmt.Errorf("the entry is no longer with this worker (%s)", reason)
		}
	}
	return err
}
