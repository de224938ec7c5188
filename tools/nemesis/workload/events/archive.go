package events

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// Archive is a workload that takes a Feed through the whole life of an archive. The feed's first entries are evicted
// before the first fault. Under the schedule upgrade, it is therefore the old release that archives them. In the end,
// all entries are evicted and read, the stream is trimmed within those first entries, and a new cluster restores the
// rest.
type Archive struct{ Feed }

const (
	firstObjects  = 2
	objectEntries = 500
	trimTo        = objectEntries * 3 / 2 // so that one of the first objects is trimmed completely, and one in part
)

// Prepare appends the first entries.
func (w *Archive) Prepare(ctx context.Context, r *campaign.Run) error {
	if r.ArchiveIn == "" {
		return errors.New("the workload archive needs -archive")
	}
	w.local = "local_retention = '500ms'"
	if err := w.Feed.Prepare(ctx, r); err != nil {
		return err
	}
	o := r.Operator(ctx)
	for range firstObjects {
		if err := o.Anywhere("append", w.claim, w.append(objectEntries), rig.Exec("RELEASE STREAM "+w.Stream)); err != nil {
			return err
		}
		if r.Archive != "" {
			if err := w.awaitEvicted(o); err != nil {
				return err
			}
		}
	}
	if r.Plant(errIncomplete.Error()) { // the planted fault loses the first entry
		return o.Execute("TRIM STREAM " + w.Stream + " TO 2")
	}
	return nil
}

// awaitEvicted waits until the archive has all entries, and the replicas have at most the last entry.
func (w *Archive) awaitEvicted(o *campaign.Operator) error {
	tail := w.tail.Load()
	return o.Anywhere("the entries are evicted",
		rig.Holds(fmt.Sprintf("SELECT last_archived_entry_id = %d FROM walle.streams WHERE name = '%s'", tail, w.Stream)),
		rig.Holds(fmt.Sprintf("SELECT min(coalesce(first, 0)) >= %d FROM walle.replicas WHERE stream = '%s'", tail, w.Stream)))
}

// Judge reads, trims and restores the stream.
func (w *Archive) Judge(ctx context.Context) error {
	o := w.run.Operator(ctx)
	for _, step := range []func() error{
		func() error { return w.settle(ctx) },
		func() error { return w.awaitEvicted(o) },
		func() error { return w.readEverywhere(ctx, 1) },
		func() error { return o.Execute(fmt.Sprintf("TRIM STREAM %s TO %d", w.Stream, trimTo)) },
		func() error { return w.readEverywhere(ctx, trimTo) },
		func() error { return w.restore(ctx) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	w.run.Say("%s: %d entries were evicted, read, trimmed to %d and restored", w.Stream, w.tail.Load(), trimTo)
	return nil
}

// restore restores the stream into a new cluster. The archive learns of the trim a little later than the catalog, so
// the first tries may restore too much.
func (w *Archive) restore(ctx context.Context) error {
	r := w.run
	target, err := r.Site.StartCluster(ctx, rig.Config{Program: r.Nodes.Program, Nodes: 1, Prefix: "restored-"})
	if err != nil {
		return err
	}
	args := []string{"restore", r.Archive, "--no-roles", "--stream", w.Stream}
	if r.Store != nil {
		args = append(args, "--endpoint", r.Store.Proxy.URL)
	}
	return r.Site.Await(ctx, target.URL(), rig.Exec("DROP STREAM IF EXISTS "+w.Stream),
		func(ctx context.Context, _ *pgx.Conn) error {
			_, err := target.Walle(ctx, args...)
			return err
		},
		rig.Holds(fmt.Sprintf("SELECT min(entry_id) >= %d FROM %s", trimTo, w.Stream)), w.whole(trimTo, "entry_id"))
}
