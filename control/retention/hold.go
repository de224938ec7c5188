package retention

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// A consumer with Hold keeps its unacknowledged entries from being trimmed by age. Its position is read from a
// majority of its log. If that read fails, the stream is not trimmed by age.

// holders has the consumers of a stream that have Hold, by their StartIDs.
type holders map[uint64]state.Desc

func holdersOf(s *state.Snapshot, stream replication.StreamID) holders {
	found := make(holders)
	for d := range s.ConsumersOf(stream) {
		if d.Consumer.Hold {
			found[d.Consumer.StartID] = d
		}
	}
	return found
}

// among reports whether every consumer in h is also in others, with the same StartID.
func (h holders) among(others holders) bool {
	for start := range h {
		if _, ok := others[start]; !ok {
			return false
		}
	}
	return true
}

// firstHeld returns the first entry of d that one of its holders needs, rounded down to the start of the entry's group.
// The result is at most limit. It is 0 if nothing can be trimmed, or if there is an error. A consumer whose next entry
// is already trimmed is lost, and usually holds nothing: see state.Snapshot.NextNeeded.
func (t *Trimmer) firstHeld(ctx context.Context, d state.Desc, h holders, limit replication.EntryID) (replication.EntryID, error) {
	// Read the first entry before the positions. Otherwise a consumer could advance after its position was read, and
	// another node could trim up to there. The consumer would then look lost, and hold nothing.
	kept, _ := t.cfg.Engine.Known(d.ID)
	needs, err := t.nextEntries(ctx, h, kept.First)
	isTrimmed := func(id replication.EntryID) bool { return id < kept.First }
	// A consumer looks lost if this node has heard of a trim beyond its position. That trim may have failed, so confirm
	// it before the consumer's hold is ignored.
	if err == nil && slices.ContainsFunc(needs, isTrimmed) {
		err = t.cfg.Engine.Ends.ConfirmTrim(ctx, engine.Target{Stream: d.ID, Config: d.Config}, kept.First)
	}
	if err != nil {
		return 0, err
	}
	first := slices.Min(append(slices.DeleteFunc(needs, isTrimmed), limit))
	if first < limit {
		first, err = t.cfg.Engine.Limits.FirstOfGroup(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: kept.First}, first)
	}
	if err != nil || first <= kept.First {
		return 0, err
	}
	return first, nil
}

// nextEntries lists the entries that some consumers need, in no order. first is the first entry kept.
func (t *Trimmer) nextEntries(ctx context.Context, h holders, first replication.EntryID) ([]replication.EntryID, error) {
	next := make([]replication.EntryID, len(h))
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(consumersAtOnce)
	for i, start := range slices.Sorted(maps.Keys(h)) {
		reading.Go(func() error {
			ctx, cancel := progress.WithTimeout(ctx, positionTimeout)
			defer cancel()
			p, err := t.cfg.Catalog.ProgressOf(ctx, h[start])
			next[i] = t.cfg.Catalog.Snapshot().NextNeeded(p, first)
			return err
		})
	}
	return next, reading.Wait()
}

const (
	// consumersAtOnce is how many consumers of a stream are asked at the same time.
	consumersAtOnce = 16
	// positionTimeout is how long the read of one position may make no progress. The read as a whole may take longer,
	// since a record can have megabytes.
	positionTimeout = 5 * time.Second
)
