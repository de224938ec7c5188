package catalog

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A consumer with Hold keeps the entries that it has not acknowledged from being trimmed for their age. Its position is
// read from a majority of its log. If that fails, nothing is trimmed for its age.

// holdsAtOnce is how many positions are read at the same time.
const holdsAtOnce = 16

// holders lists the consumers of a stream that have Hold.
func (s *Snapshot) holders(stream replication.StreamID) []Desc {
	return slices.DeleteFunc(slices.Collect(s.ConsumersOf(stream)), func(d Desc) bool { return !d.Consumer.Hold })
}

// sameStarts reports whether two lists have the same consumers, and none was restarted in between.
func sameStarts(a, b []Desc) bool {
	return slices.EqualFunc(a, b, func(a, b Desc) bool { return a.Consumer.Generation == b.Consumer.Generation })
}

// firstRetained returns the first entry of d that its Retention or one of its holders keeps; 0 if there is nothing to trim.
// It may return an entry together with an error: the limit of bytes does not wait for a consumer that does not answer.
func (c *Catalog) firstRetained(ctx context.Context, d Desc, holders []Desc) (replication.EntryID, error) {
	e, req := c.cfg.Engine, engine.RetainRequest{Stream: d.ID, Config: d.Config, Age: d.Retention.Age, Bytes: d.Retention.Bytes}
	first, err := e.FirstRetained(ctx, req)
	if first == 0 || len(holders) == 0 || req.Age == 0 {
		return first, err
	}
	held, err := c.firstHeld(ctx, d, holders, first)
	if held == first {
		return first, nil
	}
	req.Age = 0
	fits, failed := e.FirstRetained(ctx, req)
	return max(fits, held), errors.Join(err, failed)
}

// firstHeld returns the first entry of d that one of its holders needs, but at most limit; 0 if that is the first one
// kept, or with an error. A consumer whose next entry is gone already holds nothing.
func (c *Catalog) firstHeld(ctx context.Context, d Desc, holders []Desc, limit replication.EntryID) (replication.EntryID, error) {
	// This comes before the positions. Otherwise a consumer that goes on meanwhile, and a trim up to there by another
	// node, would make it look lost.
	kept, _ := c.cfg.Engine.Known(d.ID)
	needs := make([]replication.EntryID, len(holders))
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(holdsAtOnce)
	for i, holder := range holders {
		reading.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			p, err := c.ProgressOf(ctx, holder)
			if needs[i] = p.Entry + 1; needs[i] < kept.First {
				needs[i] = limit
			}
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		return 0, err
	}
	if first := min(limit, slices.Min(needs)); first > kept.First {
		return first, nil
	}
	return 0, nil
}
