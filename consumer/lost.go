package consumer

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// askedAtOnce is how many consumers are asked for their positions at the same time.
const askedAtOnce = 16

// LostByTrim returns the consumers of a stream that need one of the entries from first up to, but not including, end.
// unknown are those that may, because their positions could not be read before ctx ended.
func (s Service) LostByTrim(
	ctx context.Context, stream replication.StreamID, first, end replication.EntryID,
) (lost, unknown []state.Desc) {
	snapshot := s.Catalog.Snapshot()
	suspects := slices.DeleteFunc(slices.Collect(snapshot.ConsumersOf(stream)), func(d state.Desc) bool {
		return snapshot.StartOf(d.Consumer)+1 >= end
	})
	next := make([]replication.EntryID, len(suspects)) // 0 if it is not known
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for i, d := range suspects {
		asking.Go(func() error {
			if p, ok := s.Catalog.KnownProgress(ctx, d); ok && p.Entry+1 >= end {
				next[i] = p.Entry + 1
			} else if p, err := s.Catalog.ProgressOf(ctx, d); err == nil {
				next[i] = max(p.Entry+1, p.Needed) // workers go on without the entries that they have tried
			}
			return nil
		})
	}
	_ = asking.Wait() // none fails
	for i, d := range suspects {
		switch {
		case next[i] == 0:
			unknown = append(unknown, d)
		case first <= next[i] && next[i] < end:
			lost = append(lost, d)
		}
	}
	return lost, unknown
}
