package engine

import (
	"context"
	"errors"

	"github.com/walle-log/walle/replication"
)

// FirstSince returns the first of the entries From..To that was appended at or after wall, in µs since 1970; To+1 if
// there is none. Both bounds must be set and lie within the stream's.
//
// Retention trims streams by the result, so a result above From is always verified: the entry before it was read from
// an intact replica, and is older than wall. If no replica can return an entry whose time affects the result,
// FirstSince fails. The search does not run inside the store, because the store cannot ask another member.
func (e *Engine) FirstSince(ctx context.Context, req ReadRequest, wall int64) (replication.EntryID, error) {
	req, err := e.Tiers.narrow(ctx, req, wall)
	if err != nil {
		return 0, err
	}
	search := newTimeSearch(req.From, req.To, wall)
	var damage, erased error
	for id, ok := search.maybeGuess(); ok; id, ok = search.maybeGuess() {
		at, err := e.appendedAt(ctx, req, id)
		switch failed, _ := errors.AsType[*Error](err); {
		case err == nil:
			search.saw(id, at)
		case KindOf(err) == KindTrimmed:
			search.trimmed(max(id+1, failed.First) - 1)
			erased = err
		case KindOf(err) == KindCorrupt && failed.Node == 0:
			search.missed(id)
			damage = err
		default:
			return 0, err
		}
	}
	first, ok := search.maybeResult()
	if !ok {
		return 0, damage
	}
	if req.Pin != nil && erased != nil && first == req.From { // the result may be any of the erased entries
		return 0, erased
	}
	return first, nil
}

// appendedAt returns the time of an entry of req. It reads the data too, since the checksum covers both.
func (e *Engine) appendedAt(ctx context.Context, req ReadRequest, id replication.EntryID) (int64, error) {
	one := ReadRequest{Stream: req.Stream, Config: req.Config, From: id, To: id, Local: req.Local, Aside: req.Aside, Pin: req.Pin}
	scan := e.newScanner(one, Bounds{First: id, Commit: id}) // within these bounds it returns the entry or an error
	defer scan.Close()
	if !scan.Next(ctx) {
		return 0, scan.Err()
	}
	return scan.Entry().AppendedAt, nil
}

// TimeOf returns the AppendedAt of a pinned entry.
func (ps *Pins) TimeOf(ctx context.Context, p *Pin, id replication.EntryID) (int64, error) {
	if last := ps.engine.Tiers.known(p.Stream, 1).Last; last.ID == id { // the end of an idle stream needs no object
		return last.AppendedAt, nil
	}
	return ps.engine.appendedAt(ctx, ReadRequest{Stream: p.Stream, Config: p.Config, Pin: p}, id)
}

// LastUntil returns the last pinned entry with an id > after that was appended at or before wall. If there is none, it
// returns after.
func (ps *Pins) LastUntil(ctx context.Context, p *Pin, after replication.EntryID, wall int64) (replication.EntryID, error) {
	if after >= p.Commit {
		return after, nil
	}
	later, err := ps.engine.FirstSince(ctx, ReadRequest{Stream: p.Stream, Config: p.Config, From: after + 1, To: p.Commit, Pin: p}, wall+1)
	return later - 1, err
}
