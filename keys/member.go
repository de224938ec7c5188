package keys

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// question begins a request of rpc.Keys, which asks a member for the next part of a look-up. Numbers are big endian.
//
//	request  | question | size 4 | key | size 4 | key …
//	answer   | the last entry that it has passed 8 | entryHead | size 4 | data | entryHead …
type question struct {
	Stream      replication.StreamID
	From, To    replication.EntryID
	Column, Few uint32
	Descending  bool
}

type entryHead struct {
	ID         replication.EntryID
	Term       replication.Term
	AppendedAt int64
	GroupEnd   bool
	Sum        replication.Sum
	Chain      replication.Chain
}

// A member answers with what it has after this time, or once it has so many bytes.
const (
	answerTime  = 250 * time.Millisecond
	answerBytes = 256 << 10
)

// askMember has a member decide the next part. If none does, the look-up goes on here, where a scan gets the entries
// from any node that has them, or tells what is wrong.
func (s *scanner) askMember(ctx context.Context) error {
	body := appendFixed(nil, question{Stream: s.req.Stream, From: s.rest.low, To: s.rest.high,
		Column: uint32(s.req.Column), Few: uint32(s.req.Few), Descending: s.req.Descending})
	for _, key := range s.req.Keys {
		body = appendSized(body, key)
	}
	answer, err := s.index.cfg.Engine.CallMember(ctx, s.req.Stream, s.req.Config, rpc.Keys, body)
	if err == nil {
		err = s.receive(answer)
	}
	if err != nil && ctx.Err() != nil {
		return s.cancelled(ctx)
	}
	s.alone, s.req.Few = err != nil, 0
	return nil
}

func (s *scanner) receive(answer []byte) error {
	d := codec.NewDecoder(answer)
	var passed replication.EntryID
	var entries []replication.Entry
	d.BigEndian(&passed)
	for d.More() {
		var h entryHead
		d.BigEndian(&h)
		e := replication.Entry{ID: h.ID, Term: h.Term, AppendedAt: h.AppendedAt, GroupEnd: h.GroupEnd,
			Sum: h.Sum, Chain: h.Chain, Data: readSized(&d)}
		if err := e.Check(); err != nil {
			return err
		}
		entries = append(entries, e)
	}
	if d.Err() != nil || !s.rest.has(passed) {
		return errMalformed
	}
	s.planned, s.received = passed, entries
	return nil
}

// Register makes mux answer the calls of other nodes.
func (x *Index) Register(mux *rpc.Mux) {
	mux.Handle(rpc.Keys, x.serveLookUp)
	mux.Handle(rpc.KeySegment, x.serveSegment)
	mux.Handle(rpc.KeyFile, x.serveFile)
}

// serveLookUp answers rpc.Keys.
func (x *Index) serveLookUp(ctx context.Context, body []byte) ([]byte, error) {
	d := codec.NewDecoder(body)
	var q question
	d.BigEndian(&q)
	req := Request{Column: int(q.Column),
		ReadRequest: engine.ReadRequest{Stream: q.Stream, From: q.From, Descending: q.Descending, Few: int(q.Few)}}
	for d.More() {
		req.Keys = append(req.Keys, readSized(&d))
	}
	asked := span{q.From, q.To}
	if d.Err() != nil || q.From == 0 || asked.empty() {
		return nil, errMalformed
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if err := x.awaitCommit(ctx, q.Stream, q.To); err != nil {
		return nil, err
	}
	s := x.newScanner(req, asked)
	defer s.Close()
	s.alone = true
	answer := make([]byte, 8)
	for n := uint32(0); (q.Few == 0 || n < q.Few) && len(answer) < answerBytes && s.Next(ctx); n++ {
		e := s.Entry()
		answer = appendSized(appendFixed(answer, entryHead{e.ID, e.Term, e.AppendedAt, e.GroupEnd, e.Sum, e.Chain}), e.Data)
	}
	if s.rest == asked {
		return nil, s.Err()
	}
	passed := s.order.end((!s.order).after(asked, s.order.start(s.rest)))
	binary.BigEndian.PutUint64(answer, uint64(passed))
	return answer, nil
}

// awaitCommit returns once the replica here has committed an entry. It may be a moment behind the node that asks.
func (x *Index) awaitCommit(ctx context.Context, id replication.StreamID, entry replication.EntryID) error {
	p, hosted := x.cfg.Engine.Progress(id)
	for hosted && !p.Gone() && ctx.Err() == nil {
		changed := p.Changed()
		if p.Commit() >= entry {
			return nil
		}
		if p.Full() {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("this node does not have entry %d of stream %d", entry, id)
}

func appendFixed(b []byte, v any) []byte {
	b, _ = binary.Append(b, binary.BigEndian, v) // it fails only for types without a fixed size
	return b
}

func appendSized(b, data []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(data))), data...)
}

// readSized reads what appendSized has written.
func readSized(d *codec.Decoder) []byte {
	var size uint32
	d.BigEndian(&size)
	return d.Next(int(size))
}

var errMalformed = errors.New("malformed message of a look-up")
