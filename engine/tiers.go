package engine

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/walle-log/walle/replication"
)

// Tiers joins the two parts of an archived stream: the old entries in the archive, and the newer ones on the members.
// The protocol knows only the members' part, so to a replica an eviction is just a trim. All methods of Engine deal
// with the whole stream, except for Local reads and the state of replicas.
//
//	trimmed | First ................ Archived.Last                      in the archive
//	                        local ......................... Commit      on the members
type Tiers struct {
	engine  *Engine
	archive atomic.Pointer[Archive] // nil until Use
}

// Archive has the entries that were evicted from the members. Package archive implements it. Its errors are of type
// *Error.
type Archive interface {
	// Resolve returns where a stream begins, given that its replicas begin with the entry given by the parameter
	// local.
	Resolve(ctx context.Context, id replication.StreamID, local replication.EntryID) (Archived, error)
	// Known is like Resolve, but never waits. It may miss the latest trims.
	Known(id replication.StreamID, local replication.EntryID) Archived
	// Scan begins a scan, which the caller must close.
	Scan(id replication.StreamID) ArchiveScan
	// AsOfNow returns the archive as it is now, for reads after later trims.
	AsOfNow() PastArchive
	// FirstSince returns the first archived entry that was appended at or after the time wall. The search begins at
	// the entry given by the parameter from.
	FirstSince(ctx context.Context, id replication.StreamID, from replication.EntryID, wall int64) (replication.EntryID, error)
	// Before returns the position and the time of the entry before an archived one.
	Before(ctx context.Context, id replication.StreamID, entry replication.EntryID) (replication.Entry, error)
	// ReadBack returns an error unless the object store now has an intact object for each archived entry in
	// first..last. If the position in the parameter own is among those entries, the archived entry must match it.
	ReadBack(ctx context.Context, id replication.StreamID, first, last replication.EntryID, own replication.Position) error
	// Trim carries out a trim of committed entries. It calls the function replicas to trim the part that is on the
	// members.
	Trim(ctx context.Context, req TrimRequest, replicas func() error) error
}

// PastArchive is an Archive at one moment. The objects of trimmed entries are deleted only after a delay, so they can
// still be read.
type PastArchive interface {
	// Archived returns the entries of a stream that were archived then.
	Archived(id replication.StreamID) Archived
	// Trimmed returns where a stream began at that moment, and since when it had begun there. ok is false unless the
	// stream is archived.
	Trimmed(id replication.StreamID) (first replication.EntryID, since int64, ok bool)
	// Scan is like Archive.Scan, but does not treat a missing object as damage.
	Scan(id replication.StreamID) ArchiveScan
}

// ErrAbandoned is the cause of a KindCorrupt for entries that an operator has given up. If a search by time fails with
// it, all entries before Error.Entry are older than that time.
var ErrAbandoned = errors.New("the entry was lost, and is abandoned")

// Archived says where a stream begins, and which of its entries are archived. Those are the entries First..Last. No
// entry is archived if First is above Last.
type Archived struct {
	First replication.EntryID
	Last  Mark
}

func (a Archived) has(id replication.EntryID) bool { return a.First <= id && id <= a.Last.ID }

// Use sets the archive. Call it before any stream but the catalog's is read.
func (t *Tiers) Use(a Archive) { t.archive.Store(&a) }

// of returns the archive that may have entries of a stream, or nil.
func (t *Tiers) of(id replication.StreamID) Archive {
	if a := t.archive.Load(); a != nil && id != replication.SystemStream {
		return *a
	}
	return nil
}

func (t *Tiers) resolve(ctx context.Context, id replication.StreamID, local replication.EntryID) (Archived, error) {
	if a := t.of(id); a != nil {
		return a.Resolve(ctx, id, local)
	}
	return Archived{First: local}, nil
}

func (t *Tiers) readBack(ctx context.Context, id replication.StreamID, first, last replication.EntryID, own replication.Position) error {
	if a := t.of(id); a != nil {
		return a.ReadBack(ctx, id, first, last, own)
	}
	return nil
}

func (t *Tiers) known(id replication.StreamID, local replication.EntryID) Archived {
	if a := t.of(id); a != nil {
		return a.Known(id, local)
	}
	return Archived{First: local}
}

// First returns the first entry of a stream, given that its replicas begin with the entry given by the parameter
// local. Like Engine.Known, it asks no other node.
func (t *Tiers) First(id replication.StreamID, local replication.EntryID) replication.EntryID {
	return t.known(id, local).First
}

// Archived is like First, and also returns the last archived entry. If there is none and First is below local, this node
// has yet to learn whether the entries between them were trimmed or evicted.
func (t *Tiers) Archived(id replication.StreamID, local replication.EntryID) Archived {
	return t.known(id, local)
}

// Local is like Engine.Known, for the part of a stream that is on its members.
func (t *Tiers) Local(id replication.StreamID) (b Bounds, hosted bool) {
	e := t.engine
	e.mu.Lock()
	b = e.cache[id].bounds
	e.mu.Unlock()
	p, hosted := e.node.Progress(id)
	if hosted {
		b = Bounds{First: max(b.First, p.First()), Commit: max(b.Commit, p.Commit())}
	}
	return b, hosted
}

// ChainOn returns the chain of an entry that a survivor's frozen copy knows to be committed.
func (t *Tiers) ChainOn(ctx context.Context, n replication.NodeID, id replication.StreamID, entry replication.EntryID) (replication.Chain, error) {
	at, err := t.engine.Replicas.positionOn(ctx, n, id, entry)
	return at.Chain, err
}

// Exceeds reports whether the entries From..To take more than the given number of bytes, both here and on a majority
// of the members.
func (t *Tiers) Exceeds(ctx context.Context, run ReadRequest, bytes int64) bool {
	e := t.engine
	if first, _ := e.Limits.FirstWithinHere(run.Stream, run.To, uint64(bytes)); first <= run.From {
		return false
	}
	request := withinRequest{Stream: run.Stream, Commit: run.To, Bytes: uint64(bytes)}
	return agreed(ctx, e, e.newest(run.Stream, run.Config), withinCall, e.Limits.serveWithin, request) > run.From
}

// narrow removes the evicted entries from the range of a search by time. In the returned request, the entries before
// From are older than wall, and the entries after To are not. narrow asks the archive only if the answer lies among
// the evicted entries.
func (t *Tiers) narrow(ctx context.Context, req ReadRequest, wall int64) (ReadRequest, error) {
	local, _ := t.Local(req.Stream)
	archived := t.known(req.Stream, local.First)
	if req.Local || req.From >= local.First || !archived.has(req.From) {
		return req, nil
	}
	if archived.Last.AppendedAt < wall {
		req.From = min(archived.Last.ID, req.To) + 1
		return req, nil
	}
	if archived.has(local.First) {
		if at, err := t.engine.appendedAt(ctx, req, local.First); err == nil && at < wall {
			req.From = min(local.First, req.To) + 1
			return req, nil
		}
	}
	first, err := t.of(req.Stream).FirstSince(ctx, req.Stream, req.From, wall)
	req.From = min(first, req.To+1)
	req.To = req.From - 1
	return req, err
}
