package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/tools/contest"
)

// A turn is one system's run of one load.
//
// The speed of a machine changes within seconds, so two long turns in a row differ even if their programs do not. A
// load that runs for a given time is therefore cut into slices, and the slices of all systems alternate:
//
//	A  prepare            1      2  3      4  figures
//	B           prepare      1 2      3  4             figures
//
// Each turn is a coroutine, so only one of them runs at a time.
type turn struct {
	*options
	system system
	log    string // a name that no other turn of the system has
	pass   func() // lets each of the other turns take a step
}

// turnPatience is how much longer than their durations the turns of a load may take.
const turnPatience = 5 * time.Minute

// takeTurns runs a load on all entrants, and returns the figures of each. The round decides which entrant begins.
func (o *options) takeTurns(ctx context.Context, entrants []entrant, l load, log string, round int) ([][]figure, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(entrants))*(o.duration+turnPatience))
	defer cancel()
	figures, failures := make([][]figure, len(entrants)), make([]error, len(entrants))
	var steps []func() (struct{}, bool)
	for i, e := range entrants {
		step, stop := iter.Pull(func(yield func(struct{}) bool) {
			ctx, cancel := context.WithCancel(ctx) // closes the sessions
			defer cancel()
			var err error
			figures[i], err = l.run(ctx, &turn{o, e.system, log, func() { yield(struct{}{}) }})
			if err != nil {
				failures[i] = fmt.Errorf("%s: %w", e.name, errors.Join(context.Cause(ctx), err))
			}
		})
		defer stop()
		steps = append(steps, step)
	}
	for running := true; running; round++ {
		running = false
		for _, step := range contest.Turns(round, steps) {
			_, more := step()
			running = running || more
		}
	}
	return figures, errors.Join(failures...)
}

// A meter is a system that tells how much processor time its servers have used.
type meter interface{ processorTime() time.Duration }

// usage is what the slices of a turn have done and taken.
type usage struct {
	done  int       // operations in all slices
	rates []float64 // operations a second, for each slice
	// processor includes the background work that the servers do during the slices of other turns. It is 0 unless the
	// system is a meter.
	processor time.Duration
}

// rateFigures returns the rate of the median slice, and the processor time of an operation. The mean rate would be
// mostly noise: when one system flushes, the disk that all of them share stalls for up to a second, in any system's slice.
func (u usage) rateFigures(title string) []figure {
	if u.done == 0 {
		return nil
	}
	return append([]figure{{contest.Rate(title), contest.Median(u.rates)}}, u.processorFigures(title)...)
}

// processorFigures returns the processor time of an operation, if that is known.
func (u usage) processorFigures(title string) []figure {
	if u.processor == 0 {
		return nil
	}
	return []figure{{contest.Cost(title+", processor time", "%.1f µs"), float64(u.processor.Microseconds()) / float64(u.done)}}
}

// inSlices runs the slices of the turn. In each slice, it calls the function work concurrently for the clients 0 to
// clients-1, which returns how many operations its client has done.
func (t *turn) inSlices(ctx context.Context, clients int, work func(client int, end time.Time) (int, error)) (u usage, err error) {
	processorTime := func() time.Duration { return 0 }
	if m, ok := t.system.(meter); ok {
		processorTime = m.processorTime
	}
	count := max(1, t.duration/t.slice)
	t.pass() // so that all turns are prepared
	before := processorTime()
	for range count {
		awaitIdle(ctx, t.settle)
		var group errgroup.Group
		var done atomic.Int64
		began := time.Now()
		for i := range clients {
			group.Go(func() error {
				n, err := work(i, began.Add(t.duration/count))
				done.Add(int64(n))
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return u, err
		}
		if n := int(done.Load()); n > 0 { // a backlog of jobs may be finished
			u.done, u.rates = u.done+n, append(u.rates, float64(n)/time.Since(began).Seconds())
		}
		t.pass()
	}
	u.processor = processorTime() - before
	return u, nil
}

// runSessions calls the given function for all sessions in each slice, and returns the latencies of all their
// requests.
func (t *turn) runSessions(
	ctx context.Context, list []*session, run func(s *session, end time.Time) ([]time.Duration, error),
) ([]time.Duration, usage, error) {
	latencies := make([][]time.Duration, len(list))
	u, err := t.inSlices(ctx, len(list), func(i int, end time.Time) (int, error) {
		more, err := run(list[i], end)
		latencies[i] = append(latencies[i], more...)
		return len(more) * list[i].entries, err
	})
	return slices.Concat(latencies...), u, err
}

// awaitIdle waits until the machine uses less than a quarter of a processor, so that the background work of one system
// does not slow the next one down. On systems other than Linux it always waits for the whole time limit.
func awaitIdle(ctx context.Context, limit time.Duration) {
	const period = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		before, _ := busySeconds()
		select {
		case <-ctx.Done():
			return
		case <-time.After(period):
		}
		if after, ok := busySeconds(); ok && after-before < period.Seconds()/4 {
			return
		}
	}
}

// busySeconds returns how long the machine's processors have worked or waited for a disk.
func busySeconds() (seconds float64, ok bool) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, false
	}
	stat, err := fs.Stat()
	return stat.CPUTotal.User + stat.CPUTotal.System + stat.CPUTotal.Iowait, err == nil
}
