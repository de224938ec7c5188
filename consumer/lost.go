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

// Victims are the consumers that had not finished all the entries that a trim has removed.
type Victims struct {
	Lost []state.Desc
	// Unfinished lists the consumers with workers that can continue for now. For such a consumer, each removed entry
	// has already been delivered, or waits behind a delivered entry of the same key.
	Unfinished []state.Desc
	Unknown    []state.Desc // their positions could not be read in time
}

// VictimsOfTrim returns the consumers affected by a trim that removed the entries in [first, end).
func (s Service) VictimsOfTrim(ctx context.Context, stream replication.StreamID, first, end replication.EntryID) (v Victims) {
	snapshot := s.Catalog.Snapshot()
	suspects := slices.DeleteFunc(slices.Collect(snapshot.ConsumersOf(stream)), func(d state.Desc) bool {
		return snapshot.StartOf(d.Consumer)+1 >= end
	})
	progress := make([]*state.Progress, len(suspects)) // nil if it is not known
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for i, d := range suspects {
		asking.Go(func() error {
			if p, ok := s.Catalog.KnownProgress(ctx, d); ok && p.Entry+1 >= end {
				progress[i] = &p
			} else if p, err := s.Catalog.ProgressOf(ctx, d); err == nil {
				progress[i] = &p
			}
			return nil
		})
	}
	_ = asking.Wait() // no goroutine returns an error
	for i, d := range suspects {
		switch p := progress[i]; {
		case p == nil:
			v.Unknown = append(v.Unknown, d)
		case p.IsLost(end) && !p.IsLost(first):
			v.Lost = append(v.Lost, d)
		case first <= p.Entry+1 && p.Entry+1 < end:
			v.Unfinished = append(v.Unfinished, d)
		}
	}
	return v
}
