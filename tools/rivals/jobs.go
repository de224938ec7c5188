package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/tools/contest"
)

// jobs is a backlog of small entries, which workers take in batches and acknowledge.
type jobs struct {
	contest.Metric
	// The field locks makes PostgreSQL keep a transaction open for each batch. That saves one of two commits, but it
	// does not count the attempts of a worker that crashes.
	locks bool
}

var (
	leasedJobs = jobs{contest.Rate("jobs of 32 workers, in batches of 10"), false}
	lockedJobs = jobs{contest.Rate("jobs, with open transactions in PostgreSQL"), true}
)

const (
	workers   = 32
	batchSize = 10
)

// A broker is a system that can run jobs.
type broker interface {
	// enqueue creates a queue with the given number of entries, or returns errors.ErrUnsupported.
	enqueue(ctx context.Context, log string, entries int) error
	// worker opens a connection, which is closed when ctx ends.
	worker(ctx context.Context, log string, load jobs) (worker, error)
}

// A worker takes a batch, and returns its size once the acknowledgements are confirmed.
type worker func() (int, error)

func (j jobs) run(ctx context.Context, t *turn) (_ []figure, err error) {
	b, ok := t.system.(broker)
	if !ok {
		return nil, nil
	}
	switch err := b.enqueue(ctx, t.log, t.jobs); {
	case errors.Is(err, errors.ErrUnsupported):
		return nil, nil
	case err != nil:
		return nil, err
	}
	crew := make([]worker, workers)
	for i := range crew {
		if crew[i], err = b.worker(ctx, t.log, j); err != nil {
			return nil, err
		}
	}
	var asked atomic.Int64
	used, err := t.inSlices(ctx, workers, func(i int, end time.Time) (done int, err error) {
		// No worker asks for more than is left, so none waits at the end.
		for time.Now().Before(end) && asked.Add(batchSize) <= int64(t.jobs) {
			n, err := crew[i]()
			if err != nil {
				return done, fmt.Errorf("after about %d jobs: %w", asked.Load(), err)
			}
			done += n
		}
		return done, nil
	})
	return used.rateFigures(j.Title), err
}
