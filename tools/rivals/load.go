package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/tools/contest"
)

// figure is a result of one turn.
type figure struct {
	contest.Metric
	value float64
}

// A load is what a system does in one turn, usually on a new log. It returns no figures if the system cannot run it.
type load interface {
	run(ctx context.Context, o *options, s system, log string) ([]figure, error)
}

var (
	one      = appends{contest.Cost("one 1 KiB append", "%.2f ms"), 1, 1}
	sessions = appends{contest.Rate("1 KiB appends from 64 sessions"), 64, 1}
	window   = appends{contest.Rate("1 KiB appends, 1,000 in flight"), 1, 1000}
)

var loadNames = []string{"one", "paced", "sessions", "window", "copy", "jobs", "locks", "queries", "statements", "keys", "quiet", "busy", "followers",
	"commands", "catalogs", "python"}

// loadsNamed returns all loads if there are no names.
func loadsNamed(names []string) (list []load, err error) {
	if len(names) == 0 {
		names = loadNames
	}
	quiet, busy := shortReads()
	for _, name := range names {
		l := map[string][]load{
			"one": {one}, "paced": {paced{}}, "sessions": {sessions}, "window": {window}, "copy": {bulk{}},
			"jobs": {leasedJobs}, "locks": {lockedJobs},
			"queries": queries(), "statements": scripts(), "keys": inEachMode(keyEvents), "followers": {followers{}},
			"quiet": quiet, "busy": busy, "commands": commands(), "catalogs": catalogs(), "python": pythonTasks(),
		}[name]
		if l == nil {
			return nil, fmt.Errorf("there is no load %q: there are %s", name, strings.Join(loadNames, ", "))
		}
		list = append(list, l...)
	}
	return list, nil
}

// The sizes of entries.
const (
	appendBytes = 1 << 10
	copyBytes   = 100
)

// noise makes entries that neither repeat nor compress. One goroutine uses it.
type noise struct{ source *rand.PCG }

func newNoise() noise { return noise{rand.NewPCG(rand.Uint64(), rand.Uint64())} }

// appendTo appends size random bytes to dst.
func (n noise) appendTo(dst []byte, size int) []byte {
	end := len(dst) + size
	for len(dst) < end {
		dst = binary.LittleEndian.AppendUint64(dst, n.source.Uint64())
	}
	return dst[:end]
}

// appends is a closed loop: each session keeps a number of appends in flight.
type appends struct {
	contest.Metric
	sessions, inFlight int
}

func (a appends) run(ctx context.Context, o *options, s system, log string) ([]figure, error) {
	list, err := s.open(ctx, log, a)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	all, took, err := runSessions(ctx, o, list)
	if err != nil {
		return nil, err
	}
	if a.Cost {
		return latencyFigures(a.Title, all), nil
	}
	return []figure{{a.Metric, float64(len(all)*list[0].entries) / took.Seconds()}}, nil
}

// latencyFigures returns the median and the p99 of at least one latency.
func latencyFigures(title string, all []time.Duration) []figure {
	slices.Sort(all)
	return []figure{
		{contest.Cost(title+", median", "%.2f ms"), 1000 * contest.Median(all).Seconds()},
		{contest.Cost(title+", p99", "%.2f ms"), 1000 * all[len(all)*99/100].Seconds()},
	}
}

// runSessions runs sessions side by side for a turn, and returns the latencies of all their requests.
func runSessions(ctx context.Context, o *options, list []*session) (all []time.Duration, took time.Duration, err error) {
	awaitIdle(ctx, o.settle)
	var group errgroup.Group
	latencies, began := make([][]time.Duration, len(list)), time.Now()
	for i, s := range list {
		group.Go(func() (err error) {
			latencies[i], err = s.run(began.Add(o.duration))
			return err
		})
	}
	err = group.Wait()
	took = time.Since(began)
	return slices.Concat(latencies...), took, err
}

// bulk is one COPY, and then the first scan of its rows.
type bulk struct{}

// A copier is a system that can run bulk. Its methods return how long the statement took.
type copier interface {
	copyIn(ctx context.Context, log string, text []byte) (time.Duration, error)
	scan(ctx context.Context, log string, rows int) (time.Duration, error)
}

func (bulk) run(ctx context.Context, o *options, s system, log string) ([]figure, error) {
	c, ok := s.(copier)
	if !ok {
		return nil, nil
	}
	text := copyText(o.rows)
	awaitIdle(ctx, o.settle)
	copied, err := c.copyIn(ctx, log, text)
	if err != nil {
		return nil, err
	}
	awaitIdle(ctx, o.settle)
	scanned, err := c.scan(ctx, log, o.rows)
	return []figure{
		{contest.Rate("COPY of 100 B entries"), float64(o.rows) / copied.Seconds()},
		{contest.Rate("the first scan of these"), float64(o.rows) / scanned.Seconds()},
	}, err
}

// awaitIdle waits until the machine uses less than a quarter of a processor, so that the background work of one system
// does not slow the next one down. On systems other than Linux it waits for all of limit.
func awaitIdle(ctx context.Context, limit time.Duration) {
	const period = 200 * time.Millisecond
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
