package archive

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// timelinesAtOnce is how many files of timelines are written at the same time. A new location needs many such files.
const timelinesAtOnce = 16

func (r Root) timelines() string { return r.Cluster + "/timelines/" }

// ReadTimelines adds the timelines at this location to a tree.
func (r Root) ReadTimelines(ctx context.Context, tree timeline.Tree) error {
	sizes, err := r.listAll(ctx, r.timelines())
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		tree.AddFile(name)
	}
	return err
}

// Survey lists the records of all streams, and adds them and the timelines to a tree. It lists the timelines last,
// so the tree has the timeline of every listed record (T1).
func (r Root) Survey(ctx context.Context, tree timeline.Tree) (map[replication.StreamID]Records, error) {
	all, err := r.allRecords(ctx)
	if err != nil {
		return nil, err
	}
	for _, records := range all {
		for _, file := range records.files {
			tree.AddRecord(file.timeline, file.revision)
		}
	}
	return all, r.ReadTimelines(ctx, tree)
}

// publish writes files of timelines, and returns once any other cluster would find them.
func (r Root) publish(ctx context.Context, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	var writing errgroup.Group
	writing.SetLimit(timelinesAtOnce)
	for _, name := range names {
		writing.Go(func() error {
			return r.Store.Put(ctx, r.timelines()+name, []byte("The name of this file tells all.\n"))
		})
	}
	if err := writing.Wait(); err != nil {
		return err
	}
	for delay := (backoff.Delay{Min: 50 * time.Millisecond, Max: time.Second}); ; {
		sizes, err := r.listAll(ctx, r.timelines())
		if err := cmp.Or(err, r.Check(ctx)); err != nil { // it may have been unmounted meanwhile
			return err
		}
		if !slices.ContainsFunc(names, func(name string) bool { _, listed := sizes[name]; return !listed }) {
			return nil
		}
		if pause := delay.Next(); pause >= delay.Max || !backoff.Sleep(ctx, pause) {
			return ErrNotListed
		}
	}
}
