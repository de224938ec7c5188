package retention

import (
	"cmp"
	"context"
	"sync"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// scale estimates how many bytes a stream's unarchived entries would take as objects in the archive. It remembers its
// progress, so each entry is compressed about once in the life of a process.
type scale struct {
	engine  *engine.Engine
	turn    chan struct{} // a semaphore: only one frame is compressed at a time, which bounds the memory
	weights sync.Map      // maps a weightKey to a weight
}

type weightKey struct {
	stream    replication.StreamID
	recovered replication.ConfigNumber
	archived  replication.EntryID
}

func weightKeyOf(d state.Desc) weightKey {
	return weightKey{d.ID, d.Config.Recovered, d.Extent().Last.ID}
}

// weight is the size of the entries from the end of the archive up to last.
type weight struct {
	last  replication.Position
	bytes int64
}

// weigh returns the size that the unarchived entries of d would have as objects. To save work, it returns 0 if they
// take at most harmless bytes on disk, and it stops counting once it has reached enough bytes.
func (s *scale) weigh(ctx context.Context, d state.Desc, harmless, enough int64) (int64, error) {
	known, _ := s.engine.Known(d.ID)
	w := weight{last: d.Extent().Last.Position}
	run := engine.ReadRequest{Stream: d.ID, Config: d.Config, From: w.last.ID + 1, To: known.Commit}
	if harmless > 0 && !s.engine.Tiers.Exceeds(ctx, run, harmless) {
		return 0, nil
	}
	if before, ok := s.weights.Load(weightKeyOf(d)); ok {
		w = before.(weight)
	}
	for w.last.ID < run.To && w.bytes < enough {
		size, last, err := s.weighFrame(ctx, run, w.last)
		if err != nil {
			return 0, err
		}
		w = weight{last, w.bytes + size}
		if last.ID < run.To { // do not remember the last frame, which is not full and will compress better later
			s.weights.Store(weightKeyOf(d), w)
		}
	}
	return w.bytes, nil
}

// weighFrame compresses one frame of the entries that follow the given position. It returns the frame's size and its
// last entry.
func (s *scale) weighFrame(ctx context.Context, run engine.ReadRequest, before replication.Position) (int64, replication.Position, error) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	run.From = before.ID + 1
	scan, err := s.engine.Read(ctx, run)
	if err != nil {
		return 0, before, err
	}
	defer scan.Close()
	w := object.NewWriter(object.Header{Before: object.Mark{Position: before}}, 2*object.FrameBytes)
	for err == nil && w.Size() < object.FrameBytes && scan.Next(ctx) {
		err = w.Add(scan.Entry())
	}
	if err != nil || scan.Err() != nil || w.Size() == 0 {
		return 0, before, cmp.Or[error](err, scan.Err(), state.ErrMovedOn)
	}
	n, _ := w.Finish()
	return n.Index().Offset, replication.Position{ID: n.Last, Chain: n.Chain}, nil
}

// forgetOutdated drops the weights that no stream of a snapshot needs.
func (s *scale) forgetOutdated(snapshot *state.Snapshot) {
	for key := range s.weights.Range {
		if d, _ := snapshot.StreamByID(key.(weightKey).stream); weightKeyOf(d) != key || d.Extent().Empty() {
			s.weights.Delete(key)
		}
	}
}
