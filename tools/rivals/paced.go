package main

import (
	"context"
	"fmt"
	"time"
)

// paced is the load one at a fixed rate. At full speed, a faster system makes more appends, and so meets a disk's or a
// machine's limits sooner; and however long a stall lasts, it delays only one append.
type paced struct{}

func (paced) run(ctx context.Context, o *options, s system, log string) ([]figure, error) {
	list, err := s.open(ctx, log, one)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	awaitIdle(ctx, o.settle)
	latencies, err := list[0].runPaced(time.Second/time.Duration(o.rate), time.Now().Add(o.duration))
	if err != nil {
		return nil, err
	}
	return latencyFigures(fmt.Sprintf("%d appends a second", o.rate), latencies), nil
}

// runPaced sends one request at a time until end, but at least one. A latency includes how long the request would have
// waited for the earlier ones if the client's timers were exact.
func (s *session) runPaced(interval time.Duration, end time.Time) (latencies []time.Duration, err error) {
	var queued time.Duration
	for due := time.Now(); len(latencies) == 0 || time.Now().Before(end); due = due.Add(interval) {
		time.Sleep(time.Until(due))
		took, err := s.run(time.Time{})
		if err != nil {
			return nil, err
		}
		latencies = append(latencies, queued+took[0])
		queued = max(0, queued+took[0]-interval)
	}
	return latencies, nil
}
