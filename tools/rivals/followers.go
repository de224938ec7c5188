package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/contest"
)

// followers compares the nodes' processor time for an append, alone and beside sessions that follow other keys. Only
// WALLE runs it, and only on Linux.
type followers struct{}

const (
	// appendPause keeps the appends apart, so that a follower cannot handle several at once.
	appendPause = 10 * time.Millisecond
	// minProcessorSeconds equals ten of the ticks in which the kernel measures processor time.
	minProcessorSeconds = 0.1
)

func (followers) run(ctx context.Context, t *turn) ([]figure, error) {
	w, ok := t.system.(*walle)
	if _, hasProc := busySeconds(); !ok || !hasProc {
		return nil, nil
	}
	writer, err := w.connect(ctx)
	if err != nil {
		return nil, err
	}
	for _, text := range []string{"CREATE STREAM %s (k int) WITH (writers = 'any', key = 'k')", "INSERT INTO %s (k) VALUES (0)"} {
		if err := writer.pg.Exec(ctx, fmt.Sprintf(text, t.log)).Close(); err != nil {
			return nil, err
		}
	}
	if err := writer.prepare(ctx, "INSERT INTO "+t.log+" (k) VALUES ($1)"); err != nil {
		return nil, err
	}
	alone, err := w.appendCost(ctx, t.options, writer.pg)
	if err != nil {
		return nil, err
	}
	var waiting errgroup.Group // the waiting sessions end with ctx at the latest
	for key := 1; key <= t.followers; key++ {
		l, err := w.connect(ctx)
		if err != nil {
			return nil, err
		}
		if err := l.prepare(ctx, fmt.Sprintf("SELECT k FROM tail('%s', 1) WHERE k = %d LIMIT 1", t.log, key)); err != nil {
			return nil, err
		}
		if _, err := l.Write(appendExecution(nil)); err != nil {
			return nil, err
		}
		waiting.Go(func() error { return l.awaitRows(1) })
	}
	beside, err := w.appendCost(ctx, t.options, writer.pg)
	if err != nil {
		return nil, err
	}
	if err := writer.pg.Exec(ctx, fmt.Sprintf("INSERT INTO %s (k) SELECT generate_series(1, %d)", t.log, t.followers)).Close(); err != nil {
		return nil, err
	}
	return []figure{
		{contest.Cost("processor time for an append, alone", "%.2f ms"), 1000 * alone},
		{contest.Cost(fmt.Sprintf("beside %d followers of other keys", t.followers), "%.2f ms"), 1000 * beside},
		{contest.Metric{Title: "alone against beside them", Format: "%.2f"}, alone / beside},
	}, waiting.Wait()
}

// appendCost appends to key 0 for a turn, and returns the nodes' processor seconds for each append.
func (w *walle) appendCost(ctx context.Context, o *options, conn *pgconn.PgConn) (float64, error) {
	awaitIdle(ctx, o.settle)
	before, err := w.processorSeconds()
	after, appended := before, 0
	for began := time.Now(); err == nil && (time.Since(began) < o.duration || after-before < minProcessorSeconds); appended++ {
		_, refusal := conn.ExecPrepared(ctx, statementName, [][]byte{{'0'}}, nil, nil).Close()
		backoff.Sleep(ctx, appendPause)
		after, err = w.processorSeconds()
		err = errors.Join(refusal, err)
	}
	return (after - before) / float64(appended), err
}

func (w *walle) processorSeconds() (sum float64, err error) {
	for _, n := range w.nodes {
		process, err := procfs.NewProc(n.PID())
		if err != nil {
			return 0, err
		}
		stat, err := process.Stat()
		if err != nil {
			return 0, err
		}
		sum += stat.CPUTime()
	}
	return sum, nil
}
