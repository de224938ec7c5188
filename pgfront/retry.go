package pgfront

import (
	"context"
	"errors"

	"github.com/walle-log/walle/engine"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// retries is what a session keeps while its client sends appends again: INSERTs
// whose entry_id the stream has already. It is kept between statements, since a
// client may send thousands of them without waiting, and closed when the client
// waits.
type retries struct {
	scan   engine.Scanner       // reads the stream that rows are compared with; nil: none
	stream replication.StreamID // of scan
	next   replication.EntryID  // what scan yields next
}

// close gives back what only statements that follow each other closely need.
func (r *retries) close() {
	if r.scan != nil {
		_ = r.scan.Close() // it was only read from
		r.scan = nil
	}
}

// read returns the data of entry id, which is committed. Entries that
// are asked for in their order are read in pages, wherever the replicas are.
func (r *retries) read(ctx context.Context, e *engine.Engine, c *claim, id replication.EntryID) ([]byte, error) {
	if r.scan == nil || r.stream != c.Desc().ID || r.next != id {
		r.close()
		// A scan that follows has small pages, and no end to run into.
		scan, err := e.Read(ctx, engine.ReadRequest{Stream: c.Desc().ID, Config: c.Desc().Config, From: id, Follow: true, Few: 1})
		if err != nil {
			return nil, err
		}
		r.scan, r.stream, r.next = scan, c.Desc().ID, id
	}
	if !r.scan.Next(ctx) {
		err := r.scan.Err()
		r.close()
		return nil, err
	}
	r.next++
	return r.scan.Entry().Data, nil
}

// repeats checks that a row with the entry_id of an entry that exists has its
// data too: then the client has sent it before, and it is passed over. Else the
// entry is another writer's, and what the client sent before is lost.
func (in *insertion) repeats(ctx context.Context, id replication.EntryID, data []byte, given rowformat.Set) error {
	g, s := in.group, in.plan.session
	var stored []byte
	switch {
	case id >= g.first:
		stored = g.payloads[id-g.first]
	case id < in.trimmedTo:
		return nil
	default:
		err := s.waits.committed(ctx, g.claim, id)
		if err == nil {
			stored, err = s.retries.read(ctx, s.server.cfg.Engine, g.claim, id)
		}
		if first, ok := trimmedTo(err); ok {
			in.trimmedTo = first
			return nil
		}
		if err != nil {
			return err
		}
	}
	if now, _ := s.server.cfg.Catalog.Snapshot().StreamByID(in.plan.desc.ID); now.Schema.Repeats(stored, data, given) {
		return nil
	}
	desc := g.claim.Desc()
	s.pipeline.noteDiverged(desc.ID)
	return &engine.Error{Op: "append", Stream: desc.ID, Name: desc.Name, Kind: engine.KindEntryExists, Entry: id, Tail: g.last(),
		Detail: "It has other data than the row.",
		Hint:   "The row is not in the stream. Give it the next entry_id, or none, to append it."}
}

// trimmedTo returns the lowest entry that a stream keeps, if err says that a
// lower one was asked for.
func trimmedTo(err error) (first replication.EntryID, ok bool) {
	failed, ok := errors.AsType[*engine.Error](err)
	if !ok || failed.Kind != engine.KindTrimmed {
		return 0, false
	}
	return failed.First, true
}

// hintNotCompared is for a row that ON CONFLICT cannot compare. Its code must not be 23505, which clients take for "not
// stored".
const hintNotCompared = "An earlier attempt may have stored the row: find that out elsewhere before you append it as a new one. " +
	"Keep entries for longer than clients retry."

// errNotCompared is the error for rows that may differ from the entries that were appended with their entry_id.
func errNotCompared(stream string, first replication.EntryID) error {
	return pgerror.Newf(pgerror.Unverifiable, "ON CONFLICT cannot compare a row with a trimmed entry of stream \"%s\"", stream).
		WithDetail("The lowest entry kept is %d.", first).WithHint(hintNotCompared).
		WithFact("compared", false).WithFact("first_entry_id", first)
}
