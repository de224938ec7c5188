package grpcnet

import (
	"context"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// scanFrame is how many bytes of entries a scan puts into a frame.
const scanFrame = 64 << 10

// scanRequest is a node.ScanRequest on the wire.
type scanRequest struct{ node.ScanRequest }

func (r *scanRequest) code(c *coder) {
	uvarint(c, &r.Stream)
	uvarint(c, &r.From)
	uvarint(c, &r.To)
	flag(c, &r.Descending)
	flagAndHint(c, &r.NoData, &r.Hidden)
}

func (r *scanRequest) size() int { return fixedSize }

// serveScan answers Scan.
func (n *Net) serveScan(s grpc.ServerStream) error {
	if _, _, err := n.admit(s.Context()); err != nil {
		return err
	}
	var r scanRequest
	if err := s.RecvMsg(&r); err != nil {
		return err
	}
	ctx, stop := n.untilClose(s.Context())
	defer stop()
	out := scanWriter{stream: s}
	out.frame = coder{writing: true, copying: true} // an entry's data is valid only during the call of send
	if err := n.handlers.Scan(ctx, r.ScanRequest, out.send); err != nil {
		return handlerError(s, err)
	}
	return out.flush()
}

// scanWriter collects the entries of a scan into frames. The first entry of a frame is encoded without reference to
// an earlier one. scanWriter encodes the entries one by one, because the handler reuses an entry's memory.
type scanWriter struct {
	stream grpc.ServerStream
	prev   cursor
	frame  coder
}

func (w *scanWriter) send(e *replication.Entry) error {
	if len(w.frame.b)+len(e.Data) > scanFrame {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.prev.write(&w.frame, e)
	return nil
}

func (w *scanWriter) flush() error {
	if len(w.frame.b) == 0 {
		return nil
	}
	err := sendReply(w.stream, w.frame.b)
	w.frame.b = w.frame.b[:0]
	if cap(w.frame.b) > 2*scanFrame { // a long scan must not keep the room for its largest entry
		w.frame.b = nil
	}
	w.prev = cursor{}
	return err
}

// Scan iterates over the entries that the Scan handler of the given node returns. It holds one frame at a time; the
// connection's window limits how much more is on its way. The errors are those of Call.
func (n *Net) Scan(ctx context.Context, to replication.NodeID, req node.ScanRequest) (node.Scanner, error) {
	ctx, cancel := context.WithCancel(ctx)
	s, err := n.ask(ctx, to, methodScan, &scanRequest{req})
	if err != nil {
		cancel()
		return nil, fmt.Errorf("scan of stream %d on %v: %w", req.Stream, to, err)
	}
	return &scanner{stream: s, ctx: ctx, cancel: cancel, req: req, node: to, frame: rawMessage{gate: req.Gate}}, nil
}

// scanner is a scan of another node. One goroutine uses it.
type scanner struct {
	stream grpc.ClientStream
	ctx    context.Context // unlike the stream's context, it outlives the connection
	cancel context.CancelFunc
	req    node.ScanRequest
	node   replication.NodeID

	frame rawMessage
	rest  coder // the undecoded part of frame; entries are decoded on demand
	prev  cursor
	entry replication.Entry
	done  bool
	err   error
}

func (s *scanner) Next() bool {
	if s.done {
		return false
	}
	for !s.rest.More() {
		if err := receiveReply(s.stream.Context(), s.stream, &s.frame); err != nil {
			if err == node.ErrNotAdmitted {
				s.fail(err)
			} else if err != io.EOF {
				s.fail(answerError(s.ctx, s.stream, err))
			}
			s.done = true
			return false
		}
		s.rest, s.prev = coder{Decoder: codec.NewDecoder(s.frame.bytes)}, cursor{}
	}
	s.prev.read(&s.rest, &s.entry)
	if err := s.rest.Err(); err != nil {
		s.fail(err)
		return false
	}
	if err := s.entry.Check(); err != nil && !s.req.NoData {
		s.fail(err)
		return false
	}
	return true
}

func (s *scanner) fail(err error) {
	s.done = true
	s.err = fmt.Errorf("scan of stream %d on %v: %w", s.req.Stream, s.node, err)
	s.cancel()
}

func (s *scanner) Entry() *replication.Entry { return &s.entry }
func (s *scanner) Err() error                { return s.err }

func (s *scanner) Close() error {
	s.done = true
	s.cancel()
	return nil
}
