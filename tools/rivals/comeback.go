package main

import (
	"bytes"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/tools/contest"
)

// comeback stops a system's third server, appends entries to a log, and starts the server again. It measures how long
// the server takes to get those entries, and the latency of appends to another log meanwhile.
type comeback struct {
	writerLeaves bool // the session that has appended the entries ends before the server returns
}

// A returner is a system that can run the load comeback.
type returner interface {
	writer(ctx context.Context, log string) (sqlLink, error)
	stopThird() (start func(context.Context) error, err error)
	// hasCaughtUp returns an error unless all servers have stored the entries that they had missed.
	hasCaughtUp(ctx context.Context, log string) error
}

func (c comeback) run(ctx context.Context, t *turn) ([]figure, error) {
	r, ok := t.system.(returner)
	if !ok {
		return nil, nil
	}
	beside, err := t.system.open(ctx, t.log+"_beside", one)
	if err != nil {
		return nil, err
	}
	start, err := c.fallBehind(ctx, t, r)
	if err != nil {
		return nil, err
	}
	awaitIdle(ctx, t.settle)

	var appender errgroup.Group
	var latencies []time.Duration
	catchingUp, stop := context.WithCancel(ctx)
	appender.Go(func() (err error) {
		for err == nil && catchingUp.Err() == nil {
			var more []time.Duration
			more, err = beside[0].runPaced(t.pacedInterval, time.Now().Add(t.slice))
			latencies = append(latencies, more...)
		}
		return err
	})
	began := time.Now()
	if err = start(ctx); err == nil {
		err = awaitCaughtUp(ctx, r, t.log)
	}
	took := time.Since(began)
	stop()
	if failed := appender.Wait(); failed != nil {
		return nil, failed
	}

	title := "a server catches up beside the writer"
	if c.writerLeaves {
		title = "a server catches up without the writer"
	}
	figures := []figure{{contest.Cost(title, "%.2f s"), took.Seconds()}}
	return append(figures, latencyFigures(title+": other appends", latencies, p99)...), err
}

// fallBehind stops the third server, and appends the entries that it misses.
func (c comeback) fallBehind(ctx context.Context, t *turn, r returner) (start func(context.Context) error, err error) {
	l, err := r.writer(ctx, t.log)
	if err != nil {
		return nil, err
	}
	copyIn := func(entries int) error {
		_, err := l.pg.CopyFrom(ctx, bytes.NewReader(copyText(entries, appendBytes)), "COPY "+t.log+" (data) FROM STDIN")
		return err
	}
	if err := copyIn(1); err != nil {
		return nil, err
	}
	if err := awaitCaughtUp(ctx, r, t.log); err != nil {
		return nil, err
	}
	if start, err = r.stopThird(); err != nil {
		return nil, err
	}
	if err := copyIn(t.missed); err != nil || !c.writerLeaves {
		return start, err
	}
	return start, l.pg.Close(ctx)
}

func awaitCaughtUp(ctx context.Context, r returner, log string) error {
	return contest.Poll(ctx, turnPatience, func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx) // closes the connection
		defer cancel()
		return r.hasCaughtUp(ctx, log)
	})
}
