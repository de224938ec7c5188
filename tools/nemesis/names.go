package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// Limits for the work of clerks on the same names, so that it can be checked in a short time.
const (
	clerks      = 4
	callsAtMost = 500
	openAtMost  = 5 // without an answer; each clerk may add one more, and each multiplies the orders
)

// useNames lets clerks work on three names until they have done enough for a check, then on
// three others, and so on until ctx ends. The streams stay, and are read once more at the end
// of the run.
func (r *run) useNames(ctx context.Context) {
	r.awaitVersion(ctx)
	for round := 1; ctx.Err() == nil; round++ {
		names := &history.Names{Names: []string{fmt.Sprint("jobs_", round), fmt.Sprint("old_", round), fmt.Sprint("new_", round)}}
		r.mu.Lock()
		r.names = append(r.names, names)
		r.mu.Unlock()
		var working sync.WaitGroup
		for i := range clerks {
			c := &clerk{
				run: r, names: names, who: fmt.Sprintf("clerk %d", i+1), sessions: map[int]*pgx.Conn{},
				rand: rand.New(rand.NewPCG(r.cfg.seed, uint64(10_000+clerks*round+i))),
			}
			working.Go(func() { c.live(ctx) })
		}
		working.Wait()
		names.Check()
	}
}

// awaitVersion waits until all nodes have announced themselves. Before that, the catalog is
// written in the format of the first release, in which a name may mean the wrong stream. A
// cluster of that release has no cluster_version; the clerks start there too, after the wait.
func (r *run) awaitVersion(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, n := range r.cluster.members() {
		_ = r.cluster.await(ctx, n, "SELECT 1 / count(*) FROM walle.nodes WHERE cluster_version > 1")
	}
}

// judgeNames reads the streams of the clerks from every node, and checks them.
func (r *run) judgeNames(ctx context.Context) {
	for _, n := range r.cluster.members() {
		err := r.retry(ctx, func(ctx context.Context) error {
			return r.with(ctx, n, func(conn *pgx.Conn) error {
				for _, names := range r.names {
					c := &clerk{run: r, names: names, who: "last reader at " + n.name}
					for _, name := range names.Names {
						if err := c.readFrom(ctx, conn, name); err != nil && codeOf(err) != "42P01" {
							return err
						}
					}
				}
				return nil
			})
		})
		if err != nil {
			r.fail("the streams of the clerks cannot be read from %s: %v", n.name, err)
		}
	}
	for _, names := range r.names {
		names.Check()
	}
}
