package sequencer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication/grpcnet"
)

// All pipes between two nodes share a connection, and the buffers along it hold megabytes. On a slow link, a pipe
// that filled them would delay the appends of all other streams by seconds. So a sender cuts a large message into
// pieces, and sends an empty message, called a mark, after each piece's worth of bytes. The receiver echoes each
// mark. The sender waits while too many marks have not been echoed.

const (
	pieceBytes = 32 << 10
	// The window is the number of marks that may be awaiting their echoes. It grows while the echoes are prompt, so
	// that a fast link with high latency is still fully used.
	minWindow, initialWindow, maxWindow = 2, 4, 512
	// An echo counts as prompt if it takes at most maxQueueing longer than the quickest echo.
	maxQueueing = 100 * time.Millisecond
)

// pacer limits how many bytes of a pipe's requests are in transit. One goroutine calls send, and another goroutine
// calls echo.
type pacer struct {
	echoed   chan struct{} // signals that a mark has come back
	unmarked int           // bytes that were sent since the last mark; send owns it

	mu       sync.Mutex      // guards what follows
	marks    fifo[time.Time] // when each mark without an echo was sent
	window   int
	quickest time.Duration // the shortest round trip of a mark; 0 before the first echo
}

func newPacer() *pacer { return &pacer{echoed: make(chan struct{}, 1), window: initialWindow} }

// send sends a message, in pieces if it is large.
func (p *pacer) send(ctx context.Context, conn grpcnet.Pipe, message []byte) error {
	if len(message) <= pieceBytes {
		return p.sendWhole(ctx, conn, message)
	}
	var header encoder
	header.numbers(recordPieces, uint64(len(message)))
	if err := conn.Send(header.buf); err != nil {
		return err
	}
	for piece := range slices.Chunk(message, pieceBytes) {
		if err := p.sendWhole(ctx, conn, piece); err != nil {
			return err
		}
	}
	return nil
}

func (p *pacer) sendWhole(ctx context.Context, conn grpcnet.Pipe, message []byte) error {
	p.unmarked += len(message)
	if err := conn.Send(message); err != nil || p.unmarked < pieceBytes {
		return err
	}
	p.unmarked = 0
	p.mu.Lock()
	p.marks.push(time.Now())
	p.mu.Unlock()
	if err := conn.Send([]byte{}); err != nil {
		return err
	}
	for p.full() {
		select {
		case <-p.echoed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (p *pacer) full() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.len() >= p.window
}

// echo notes that the oldest mark has come back.
func (p *pacer) echo() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.marks.len() == 0 {
		return
	}
	took := time.Since(p.marks.pop())
	if p.quickest == 0 || took < p.quickest {
		p.quickest = took
	}
	switch {
	case took > p.quickest+maxQueueing:
		p.window = max(p.window-1, minWindow)
	case p.marks.len() >= p.window/2: // a prompt echo says nothing about a window that is mostly unused
		p.window = min(p.window+1, maxWindow)
	}
	signal(p.echoed)
}

// maxMessage is the size limit of a message. It exceeds the sum of Config.PipeBytes and the size of the largest group.
const maxMessage = 64 << 20

// receive is the counterpart of pacer.send. It returns the next whole message that arrives at the inlet.
func (r *responder) receive(in *inlet) (message []byte, ok bool) {
	message, ok = r.skipMarks()
	size, inPieces := announcedSize(message)
	if !ok || !inPieces {
		return message, ok
	}
	if size > maxMessage {
		return nil, false
	}
	message = make([]byte, 0, size)
	for told := time.Now(); len(message) < cap(message); {
		piece, ok := r.skipMarks()
		if !ok || len(piece) > cap(message)-len(message) {
			return nil, false
		}
		message = append(message, piece...)
		if time.Since(told) >= advanceEvery && in.sequencer != nil {
			told = time.Now()
			in.sequencer.transfer.advance()
			in.sequencer.stir() // keep renewing the lease, or another node could take the stream
			r.advance()
		}
	}
	return message, true
}

// skipMarks echoes marks, and returns the first message that is not a mark.
func (r *responder) skipMarks() (message []byte, ok bool) {
	for {
		message, err := r.conn.Recv()
		if err != nil || len(message) > 0 {
			return message, err == nil
		}
		r.add((*encoder).echo)
	}
}
