package engine

import (
	"context"

	"github.com/walle-log/walle/replication"
)

// dated is a storage that can find entries by their time.
type dated interface {
	SeekTime(stream replication.StreamID, from, to replication.EntryID, wall int64) (id replication.EntryID, ok bool, err error)
}

// FirstSince returns the first of the entries From..To that was appended at or after wall,
// in µs since 1970; To+1 if there is none. Both bounds must be set and lie within the
// stream's.
func (e *Engine) FirstSince(ctx context.Context, req ReadRequest, wall int64) (replication.EntryID, error) {
	if storage, ok := e.cfg.Storage.(dated); ok && !req.Aside && e.holds(req) {
		id, ok, err := storage.SeekTime(req.Stream, req.From, req.To, wall)
		if err == nil && !ok {
			id = req.To + 1
		}
		if err == nil {
			return id, nil
		} // An entry that is damaged here may be whole on another member.
	}
	low, high := req.From, req.To
	for low <= high {
		middle := low + (high-low)/2
		at, err := e.appendedAt(ctx, req, middle)
		if err != nil {
			return 0, err
		}
		if at >= wall {
			high = middle - 1
		} else {
			low = middle + 1
		}
	}
	return low, nil
}

// holds reports whether all entries of req are on this node.
func (e *Engine) holds(req ReadRequest) bool {
	s := e.newScanner(req, Bounds{First: req.From, Commit: req.To})
	run, err := s.localRun()
	return err == nil && run.From == req.From && run.To == req.To
}

func (e *Engine) appendedAt(ctx context.Context, req ReadRequest, id replication.EntryID) (int64, error) {
	scan, err := e.Read(ctx, ReadRequest{Stream: req.Stream, Config: req.Config, From: id, To: id, Local: req.Local, Aside: req.Aside})
	if err != nil {
		return 0, err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		return 0, scan.Err()
	}
	return scan.Entry().AppendedAt, nil
}
