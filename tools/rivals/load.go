package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/contest"
)

// figure is a result of one turn.
type figure struct {
	contest.Metric
	value float64
}

// A load is what a system does in one turn, usually on a new log. It returns no figures if the system cannot run it.
type load interface {
	run(ctx context.Context, t *turn) ([]figure, error)
}

var (
	one      = appends{contest.Cost("one 1 KiB append", "%.2f ms"), 1, 1}
	sessions = appends{contest.Rate("1 KiB appends from 64 sessions"), 64, 1}
	window   = appends{contest.Rate("1 KiB appends, 1,000 in flight"), 1, 1000}
)

var loadNames = []string{"one", "paced", "random", "sessions", "table", "window", "copy", "jobs", "locks", "queries", "statements", "keys",
	"quiet", "busy", "followers", "commands", "catalogs", "python", "comeback"}

// loadsNamed returns all loads if there are no names.
func loadsNamed(names []string) (list []load, err error) {
	if len(names) == 0 {
		names = loadNames
	}
	quiet, busy := shortReads()
	for _, name := range names {
		l := map[string][]load{
			"one": {one}, "paced": {paced{}}, "random": {random{}}, "sessions": {sessions}, "table": {keyedInserts}, "window": {window},
			"copy": {bulk{}}, "jobs": {leasedJobs}, "locks": {lockedJobs},
			"queries": queries(), "statements": scripts(), "keys": inEachMode(keyEvents), "followers": {followers{}},
			"quiet": quiet, "busy": busy, "commands": commands(), "catalogs": catalogs(), "python": pythonTasks(),
			"comeback": {comeback{}, comeback{writerLeaves: true}},
		}[name]
		if l == nil {
			return nil, fmt.Errorf("there is no load %q: there are %s", name, strings.Join(loadNames, ", "))
		}
		// The load "statements" already includes the load "table".
		if name != "table" || !slices.Contains(names, "statements") {
			list = append(list, l...)
		}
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

// appendTo appends the given number of random bytes to dst.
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

func (a appends) run(ctx context.Context, t *turn) ([]figure, error) {
	list, err := t.system.open(ctx, t.log, a)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	all, used, err := t.runSessions(ctx, list, (*session).run)
	if a.Cost {
		return append(latencyFigures(a.Title, all, p50, p99), used.processorFigures(a.Title)...), err
	}
	return used.rateFigures(a.Title), err
}

// warmUp runs the load named "window" for one turn. A new WALLE node is slower until it has allocated its memory and
// grown its journal, which depends on bytes and not on time. So a WALLE cluster is warmed up with a fixed number of
// entries instead.
type warmUp struct{}

func (warmUp) run(ctx context.Context, t *turn) ([]figure, error) {
	if _, isWALLE := t.system.(*walle); !isWALLE {
		return window.run(ctx, t)
	}
	list, err := t.system.open(ctx, t.log, window)
	for entries := 0; err == nil && entries < t.warm; {
		var latencies []time.Duration
		latencies, err = list[0].run(time.Now().Add(t.slice))
		entries += len(latencies)
	}
	return nil, err
}

// A percentile is the time within which a given number out of a thousand requests finish.
type percentile struct {
	name     string
	perMille int
}

var p50, p99, p999 = percentile{"median", 500}, percentile{"p99", 990}, percentile{"p99.9", 999}

// latencyFigures sorts the latencies, and returns their percentiles. It returns nothing if there are no latencies.
func latencyFigures(title string, all []time.Duration, percentiles ...percentile) (figures []figure) {
	if len(all) == 0 {
		return nil
	}
	slices.Sort(all)
	for _, p := range percentiles {
		figures = append(figures, figure{contest.Cost(title+", "+p.name, "%.2f ms"), 1000 * all[len(all)*p.perMille/1000].Seconds()})
	}
	return figures
}

// bulk is a load that runs one COPY, and then the first scan of the copied rows.
type bulk struct{}

// A copier is a system that can run the load bulk. Its methods return how long the statement took.
type copier interface {
	copyIn(ctx context.Context, log string, text []byte) (time.Duration, error)
	scan(ctx context.Context, log string, rows int) (time.Duration, error)
}

func (bulk) run(ctx context.Context, t *turn) ([]figure, error) {
	c, ok := t.system.(copier)
	if !ok {
		return nil, nil
	}
	text := copyText(t.rows, copyBytes)
	awaitIdle(ctx, t.settle)
	copied, err := c.copyIn(ctx, t.log, text)
	if err != nil {
		return nil, err
	}
	awaitIdle(ctx, t.settle)
	scanned, err := c.scan(ctx, t.log, t.rows)
	return []figure{
		{contest.Rate("COPY of 100 B entries"), float64(t.rows) / copied.Seconds()},
		{contest.Rate("the first scan of these"), float64(t.rows) / scanned.Seconds()},
	}, err
}
