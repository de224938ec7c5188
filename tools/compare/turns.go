package main

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/tools/contest"
)

// inTurns does both runs at once. At any time the processes of one of them are stopped.
func (o *options) inTurns(ctx context.Context, runs []run) error {
	var sessions [2]atomic.Int64 // 0 until the run has started
	group, ctx := errgroup.WithContext(ctx)
	for i, r := range runs {
		group.Go(func() (err error) {
			*r.results, err = o.bench(ctx, r.program, func(session int) { sessions[i].Store(int64(session)) })
			for j := range *r.results {
				(*r.results)[j].withoutPauses()
			}
			return err
		})
	}
	ended := make(chan error, 1)
	go func() { ended <- group.Wait() }()
	tick := time.NewTicker(o.turn)
	defer tick.Stop()
	var failed error
	for turn := 0; ; turn = 1 - turn {
		select {
		case err := <-ended:
			return errors.Join(failed, err)
		case <-tick.C:
			failed = cmp.Or(contest.PassTurn(int(sessions[turn].Load()), int(sessions[1-turn].Load())), failed)
		}
	}
}

// withoutPauses corrects the result of a run that was stopped for half of its time.
func (r *result) withoutPauses() {
	r.Seconds /= 2
	r.Latency.P99, r.Latency.P999 = 0, 0
	r.Written = 0 // the disk has counted both runs
}
