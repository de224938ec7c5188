package session

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// retries holds an open scan while a client resends appends, that is, INSERTs whose entry_id already exists in the
// stream. The scan stays open between statements, since a client may pipeline thousands of them. It is closed when
// the client stops sending.
type retries struct {
	scan   engine.Scanner       // reads the stream with which the rows are compared; nil if no scan is open
	stream replication.StreamID // the stream that scan reads
	next   replication.EntryID  // the entry that the scan yields next
}

// close closes the scan, if one is open.
func (r *retries) close() {
	if r.scan != nil {
		_ = r.scan.Close() // the scan has only read, so an error does not matter
		r.scan = nil
	}
}

// read returns the data of the committed entry with the given id. If entries are requested in order, it reads them in
// pages, from whichever nodes have the replicas.
func (r *retries) read(ctx context.Context, e *engine.Engine, c *Claim, id replication.EntryID) ([]byte, error) {
	if r.scan == nil || r.stream != c.Desc().ID || r.next != id {
		r.close()
		// Follow gives the scan small pages, and keeps it from ending at the current last entry.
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

// EarlierRow returns the data of the entry with the given id, which precedes the next row of g. If the entry is not one
// of g's rows, EarlierRow waits until it is committed, and reads it from the stream.
func (s *Session) EarlierRow(ctx context.Context, g *Group, id replication.EntryID) ([]byte, error) {
	if id >= g.first {
		return g.payloads[id-g.first], nil
	}
	if err := s.waits.committed(ctx, g.claim, id); err != nil {
		return nil, err
	}
	return s.retries.read(ctx, s.node.cfg.Engine, g.claim, id)
}

// HintNotCompared is the hint for a row that ON CONFLICT cannot compare. The error's code must not be 23505, which
// clients understand as "not stored".
const HintNotCompared = "An earlier attempt may have stored the row: find that out elsewhere before you append it as a new one. " +
	"Keep entries for longer than clients retry."

// WrongID returns the error that explains why the next row of g cannot have the given id. None of the session's appends
// is in flight at that point.
func (s *Session) WrongID(ctx context.Context, g *Group, id int64) error {
	if id < 1 {
		return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: fmt.Sprintf("entry_id %d is not positive", id), Hint: "Entries are numbered from 1."}
	}
	desc := g.claim.Desc()
	failed := &engine.Error{Op: "append", Stream: desc.ID, Name: desc.Name, Kind: engine.KindHole, Entry: replication.EntryID(id)}
	if failed.Entry < g.Next() {
		failed.Kind = engine.KindEntryExists
	}
	if failed.Entry < g.first { // the entry exists only once a majority has it
		if err := s.waits.committed(ctx, g.claim, failed.Entry); err != nil {
			return err
		}
	}
	failed.Tail = g.Last()
	if !g.Empty() { // the group's rows are not in the stream, so a client that continued after them would skip them
		failed.Tail = g.first - 1
		failed.Detail = fmt.Sprintf("The previous row would be entry %d, but is not appended.", g.Last())
	}
	return failed
}
