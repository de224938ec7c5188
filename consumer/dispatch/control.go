package dispatch

import (
	"context"
	"errors"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// ErrTooManyCancelled is the error of a Cancel for which the queue has no room.
var ErrTooManyCancelled = errors.New("too many entries are cancelled")

// Effect is what Control has done.
type Effect struct {
	Changed []replication.EntryID
	Trimmed bool // some entries stay parked, because they have been trimmed
}

// Control applies a verb that needs no receipts, such as Unpark or Cancel, and returns the entries that it has changed.
// Control does not retry after an unknown outcome, because a second attempt could also affect entries that were parked
// or delayed in between.
func (s *Service) Control(ctx context.Context, t Target, v Verb, ids []replication.EntryID) (Effect, error) {
	c := call{Settlement: Settlement{Verb: v}, entries: ids}
	stream, _ := s.Catalog.Snapshot().StreamByID(t.Log.Consumer.Stream)
	bounds, _ := s.Engine.Known(stream.ID)
	var err error
	cancels := v == Cancel || v == CancelRunning
	if cancels || v == SkipTrimmed {
		if stream, bounds, err = s.latestOf(ctx, t); err != nil {
			return Effect{}, err
		}
	}
	if cancels {
		reader := entryReader{s.Engine, stream, t.Log.Consumer.Workers}
		if c.cancelled, err = reader.lookUp(ctx, ids, bounds); err != nil {
			return Effect{}, stream.Ref().Named(err)
		}
	}
	if !stream.IsRecovering() {
		c.first, c.at.Recovered = bounds.First, stream.Config.Recovered
	}
	r, err := s.ask(ctx, t, c, nil)
	switch r.outlook {
	case refused:
		return Effect{}, ErrTooManyCancelled
	case outdated:
		return Effect{}, errRecovered(stream)
	}
	return Effect{Changed: r.entries, Trimmed: r.outlook == bereft}, err
}

// latestOf is like streamOf, but the bounds reflect every append and trim that was acknowledged before the call, and
// no trim that failed.
func (s *Service) latestOf(ctx context.Context, t Target) (state.Desc, engine.Bounds, error) {
	stream, bounds, err := s.streamOf(ctx, t, engine.Recent)
	if err != nil {
		return stream, bounds, err
	}
	b, err := s.Engine.Latest(ctx, stream.ID, stream.Config)
	return stream, b, stream.Ref().Named(err)
}

// lookUp returns the queue.Entry for each of ids, in ascending order. It omits uncommitted entries and abandoned ones
// (see state.LostRange), and marks trimmed entries as excluded.
func (r entryReader) lookUp(ctx context.Context, ids []replication.EntryID, b engine.Bounds) (entries []queue.Entry, err error) {
	ids = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id replication.EntryID) bool {
		return id == 0 || id > b.Commit || r.stream.Lost().Has(id)
	})
	for ; len(ids) > 0 && ids[0] < b.First; ids = ids[1:] {
		entries = append(entries, queue.Entry{ID: ids[0], Excluded: true})
	}
	for len(ids) > 0 && err == nil {
		n := 1
		for n < len(ids) && ids[n]-ids[n-1] <= runGap {
			n++
		}
		err = r.read(ctx, ids[0], ids[n-1], func(e queue.Entry, _ *replication.Entry) bool {
			if e.ID == ids[0] {
				e.Key = slices.Clone(e.Key)
				entries, ids = append(entries, e), ids[1:]
			}
			return true
		})
	}
	return entries, err
}
