package client

import (
	"context"
	"fmt"
	"strings"
	"sync"
)

// verdict is what a worker says about a delivery. Equal verdicts share a statement.
type verdict struct {
	verb    string // ACK, RETRY or RENEW
	failure string // of RETRY
}

const maxFailureBytes = 1024 // the cluster keeps no more

func verdictOf(failure error) verdict {
	if failure == nil {
		return verdict{verb: "ACK"}
	}
	text := failure.Error()
	return verdict{"RETRY", validText(text[:min(len(text), maxFailureBytes)])}
}

// validText replaces the bytes that SQL's text cannot hold.
func validText(s string) string { return strings.ReplaceAll(strings.ToValidUTF8(s, "?"), "\x00", "?") }

type report struct {
	verdict
	receipt string
	outcome chan error // has room for it
}

// reporter sends a worker's receipts, to whichever node answers. Those that arrive during a statement go into the next.
type reporter struct {
	client   *Client
	consumer stream
	waiting  chan report // if it is full, send waits
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// startReporter returns a reporter that calls fail if the cluster refuses a statement.
func (w *worker) startReporter(fail func(error)) *reporter {
	ctx, cancel := context.WithCancel(context.Background())
	r := &reporter{client: w.client, consumer: w.consumer, waiting: make(chan report, w.opts.Handlers), cancel: cancel}
	r.running.Go(func() {
		for first := range r.waiting {
			groups := map[verdict][]report{}
			for _, next := range gather(first, r.waiting, maxBatch) {
				groups[next.verdict] = append(groups[next.verdict], next)
			}
			for v, group := range groups {
				if err := r.execute(ctx, v, group); err != nil {
					fail(err)
				}
			}
		}
	})
	return r
}

// close must follow the last send.
func (r *reporter) close() {
	r.cancel()
	close(r.waiting)
	r.running.Wait()
}

// send returns nil once the receipt has counted.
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
func (r *reporter) execute(ctx context.Context, v verdict, group []report) error {
	receipts := make([]string, len(group))
	for i, report := range group {
		receipts[i] = report.receipt
	}
	sql, args := v.verb+" CONSUMER "+r.consumer.sql()+" RECEIPTS $1", []any{"{" + strings.Join(receipts, ",") + "}"}
	if v.failure != "" {
		sql, args = sql+" ERROR $2", append(args, v.failure)
	}
	var refused [][][]byte
	err := r.client.ask(ctx, r.consumer, func(conn *conn) (err error) {
		conn.send(sql, args...)
		_, refused, err = conn.rows()
		return err
	})
	reasons := map[string]string{}
	for _, row := range refused {
		reasons[string(row[0])] = string(row[2])
	}
	for _, report := range group {
		if reason := reasons[report.receipt]; reason == "" || reason == "done" && v.verb == "ACK" {
			report.outcome <- err
		} else {
			report.outcome <- fmt.Errorf("the entry is no longer with this worker (%s)", reason)
		}
	}
	return err
}
