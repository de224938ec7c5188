package consumer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// holdTimeout limits the read of one holder's position.
const holdTimeout = 5 * time.Second

// Hold is what a consumer with the option hold needs of its stream.
type Hold struct {
	Consumer state.Desc
	From     replication.EntryID // the first entry that the consumer needs
	Lost     bool                // the consumer is lost, and cannot acknowledge until a person has accepted the gap
	Unknown  bool                // the consumer's position could not be read, so it may need all entries
}

// Holders returns the consumers of a stream that have the option hold.
func (s Service) Holders(stream replication.StreamID) []state.Desc {
	all := slices.Collect(s.Catalog.Snapshot().ConsumersOf(stream))
	return slices.DeleteFunc(all, func(d state.Desc) bool { return !d.Consumer.Hold })
}

// HoldsBelow returns the holds that need an entry whose id is less than the parameter end. The earliest hold comes
// first. A lost consumer, whose next entry is already trimmed, holds nothing, with the exceptions listed at
// state.Snapshot.NextNeeded.
//
// The parameter first is the first entry that the stream keeps. The caller must read it before this call reads the
// positions. Otherwise a consumer could advance, another node could trim up to there, and the consumer would look
// lost.
func (s Service) HoldsBelow(ctx context.Context, stream replication.StreamID, first, end replication.EntryID) []Hold {
	holders := s.Holders(stream)
	holds := make([]Hold, len(holders))
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for i, d := range holders {
		asking.Go(func() error {
			holds[i] = s.holdOf(ctx, d, first)
			return nil
		})
	}
	_ = asking.Wait() // no goroutine returns an error
	holds = slices.DeleteFunc(holds, func(h Hold) bool { return h.From < first || h.From >= end })
	slices.SortStableFunc(holds, func(a, b Hold) int { return cmp.Compare(a.From, b.From) })
	return holds
}

func (s Service) holdOf(ctx context.Context, d state.Desc, first replication.EntryID) Hold {
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	defer cancel()
	p, err := s.Catalog.ProgressOf(ctx, d)
	if err != nil {
		return Hold{Consumer: d, From: first, Unknown: true}
	}
	return Hold{Consumer: d, From: s.Catalog.Snapshot().NextNeeded(p, first), Lost: p.IsLost(first)}
}
