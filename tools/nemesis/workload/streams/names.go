package streams

import (
	"context"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// Names is a workload in which clerks work on three names until the record has reached the largest size that can be
// checked. Then they go on with three other names, and so on. The streams of earlier rounds are kept, and are read once
// more at the end.
type Names struct {
	run      run
	progress *campaign.Progress // tracks the changes of the catalog
	rounds   []*history.Names
}

// These limit the work of the clerks on one set of names, so that the record can be checked quickly.
const (
	clerks      = 4
	callsAtMost = 500
	openAtMost  = 5 // calls without an answer; each clerk may add one more, and each multiplies the possible orders
)

// Prepare has nothing to create.
func (w *Names) Prepare(_ context.Context, r *campaign.Run) error {
	w.run, w.progress = run{r}, r.Track("the catalog")
	return nil
}

// Work runs the clerks.
func (w *Names) Work(ctx context.Context) {
	for round := 1; ctx.Err() == nil; round++ {
		names := &history.Names{Names: []string{fmt.Sprint("jobs_", round), fmt.Sprint("old_", round), fmt.Sprint("new_", round)}}
		w.rounds = append(w.rounds, names)
		w.run.Watch(names)
		var working sync.WaitGroup
		for i := range clerks {
			c := &clerk{run: w.run, progress: w.progress, names: names, who: fmt.Sprint("clerk ", i+1)}
			c.rand, c.sessions = w.run.Rand(fmt.Sprint(round, c.who)), map[*rig.Node]*pgx.Conn{}
			working.Go(func() { c.live(ctx) })
		}
		working.Wait()
		names.Check()
	}
}

// Judge reads the streams of the clerks from every node, and checks them.
func (w *Names) Judge(ctx context.Context) error {
	for _, names := range w.rounds {
		for _, n := range w.run.Cluster.Members() {
			c := &clerk{run: w.run, names: names, who: "last reader at " + n.Name}
			for _, name := range names.Names {
				read := rig.Step(func(ctx context.Context, conn *pgx.Conn) error { return c.readFrom(ctx, conn, name) })
				if err := w.run.insist(ctx, n, read.Ignoring("42P01")); err != nil {
					return fmt.Errorf("%s cannot be read from %s: %w", name, n, err)
				}
			}
		}
		names.Check()
	}
	return nil
}
