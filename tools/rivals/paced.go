package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// paced is like the load named "one", but appends at a fixed rate. Measuring at full speed has two flaws. A faster
// system makes more appends, and so reaches the limits of a disk or a machine sooner. And a stall delays only one
// append, however long it lasts.
type paced struct{}

func (paced) run(ctx context.Context, t *turn) ([]figure, error) {
	latencies, err := t.runOpenLoop(ctx, 1, t.pacedInterval)
	return latencyFigures(fmt.Sprintf("%d appends a second", t.rate), latencies, p50, p99), err
}

func (o *options) pacedInterval() time.Duration { return time.Second / time.Duration(o.rate) }

// random is a load of many independent clients: each session appends at the times of a Poisson process. A server that
// waits for such sessions, to make its batches larger, only delays the others.
type random struct{}

const randomSessions = 100

func (random) run(ctx context.Context, t *turn) ([]figure, error) {
	mean := float64(randomSessions*time.Second) / float64(t.arrivals)
	interval := func() time.Duration { return time.Duration(rand.ExpFloat64() * mean) }
	latencies, err := t.runOpenLoop(ctx, randomSessions, interval)
	return latencyFigures(fmt.Sprintf("%d random arrivals a second", t.arrivals), latencies, p50, p99, p999), err
}

// runOpenLoop returns the latencies of sessions that each append at the given intervals.
func (t *turn) runOpenLoop(ctx context.Context, sessions int, interval func() time.Duration) ([]time.Duration, error) {
	list, err := t.system.open(ctx, t.log, appends{sessions: sessions, inFlight: 1})
	if err != nil || len(list) == 0 {
		return nil, err
	}
	latencies, _, err := t.runSessions(ctx, list, func(s *session, end time.Time) ([]time.Duration, error) {
		return s.runPaced(interval, end)
	})
	return latencies, err
}

// runPaced sends the requests that are due until the given time, one at a time. A latency includes how long the
// request would have waited for the earlier ones if the client's timers were exact.
func (s *session) runPaced(interval func() time.Duration, end time.Time) (latencies []time.Duration, err error) {
	var latency time.Duration
	for due := time.Now(); ; {
		gap := interval()
		due = due.Add(gap)
		if due.After(end) {
			return latencies, nil
		}
		time.Sleep(time.Until(due))
		took, err := s.run(time.Time{})
		if err != nil {
			return nil, err
		}
		latency = max(0, latency-gap) + took[0]
		latencies = append(latencies, latency)
	}
}
