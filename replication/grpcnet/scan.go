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
	flag(c, &r.NoData)
}

func (r *scanRequest) size() int { return fixedSize }

// batch is a frame of a scan: entries up to its end, the first one without references to an
// earlier one. It is encoded entry by entry, because the handler reuses the memory of an entry.
type batch struct{ entries coder }

func (b *batch) code(c *coder) { c.b = append(c.b, b.entries.b...) }
func (b *batch) size() int     { return len(b.entries.b) }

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
	out.batch.entries = coder{writing: true, copying: true} // data is valid only during send
	if err := n.handlers.Scan(ctx, r.ScanRequest, out.send); err != nil {
		return handlerError(s, err)
	}
	return out.flush()
}

// scanWriter collects the entries of a scan into frames.
type scanWriter struct {
	stream grpc.ServerStream
	prev   cursor
	batch  batch
}

func (w *scanWriter) send(e *replication.Entry) error {
	if len(w.batch.entries.b)+len(e.Data) > scanFrame {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.prev.write(&w.batch.entries, e)
	return nil
}

func (w *scanWriter) flush() error {
	if len(w.batch.entries.b) == 0 {
		return nil
	}
	err := w.stream.SendMsg(&w.batch) // copies it
	w.batch.entries.b = w.batch.entries.b[:0]
	w.prev = cursor{}
	return err
}

// Scan iterates over the entries that the Scan handler of node to returns. It holds one frame
// at a time; the connection's window limits how much more is on its way. The errors are those
// of Call.
func (n *Net) Scan(ctx context.Context, to replication.NodeID, req node.ScanRequest) (node.Scanner, error) {
	ctx, cancel := context.WithCancel(ctx)
	s, err := n.ask(ctx, to, methodScan, &scanRequest{req})
	if err != nil {
		cancel()
		return nil, fmt.Errorf("scan of stream %d on %v: %w", req.Stream, to, err)
	}
	return &scanner{stream: s, cancel: cancel, req: req, node: to}, nil
}

// scanner is a scan of another node. One goroutine uses it.
type scanner struct {
	stream grpc.ClientStream
	cancel context.CancelFunc
	req    node.ScanRequest
	node   replication.NodeID

	frame entryFrame
	prev  cursor
	entry replication.Entry
	done  bool
	err   error
}

// entryFrame is a received batch. Its entries are decoded one by one, as the caller asks for
// them.
type entryFrame struct {
	rest coder
	room []byte // memory for the bytes, reused for each frame
}

func (f *entryFrame) code(c *coder) { f.rest = coder{Decoder: codec.NewDecoder(c.Next(len(c.Rest())))} }
func (f *entryFrame) size() int     { return 0 }

// buffer gives the memory of the previous frame, which is not needed any more, to the codec.
func (f *entryFrame) buffer(n int) []byte {
	if cap(f.room) < n {
		f.room = make([]byte, n)
	}
	return f.room[:n]
}

func (s *scanner) Next() bool {
	if s.done {
		return false
	}
	for !s.frame.rest.More() {
		if err := s.stream.RecvMsg(&s.frame); err != nil {
			if err != io.EOF {
				s.fail(answerError(s.stream, err))
			}
			s.done = true
			return false
		}
		s.prev = cursor{}
	}
	s.prev.read(&s.frame.rest, &s.entry)
	if err := s.frame.rest.Err(); err != nil {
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
