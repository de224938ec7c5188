package sim

import (
	"sync"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/outflow"
)

// lane carries the protocol's messages from one process to another in a run with limited bandwidth. It uses the real
// transport's queue.
type lane struct {
	from, to *process

	mu    sync.Mutex     // guards queue
	queue *outflow.Queue // the queue of the current connection; nil after the connection has broken
}

// laneKey identifies one of the lanes of a process.
type laneKey struct {
	to       *process
	backfill bool
}

// headerBytes is the size of a message without its entries.
const headerBytes = 50

// sendInLanes sends messages to the process of a host, if there is one.
func (p *process) sendInLanes(h *host, messages []replication.Envelope) {
	to := h.running()
	if to == nil {
		return
	}
	for _, e := range messages {
		l, _ := p.lanes.LoadOrStore(laneKey{to, outflow.IsBackfill(&e)}, &lane{from: p, to: to})
		l.(*lane).put(&e)
	}
}

func (l *lane) put(e *replication.Envelope) {
	w := l.from.host.world
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue == nil {
		l.queue = outflow.New(outflow.Config{ControlBytes: 8 << 20, DataBytes: 48 << 20, FrameBytes: 256 << 10})
		l.queue.SetRoundTrip(2 * w.weights.delay)
	}
	l.queue.Put(e, headerBytes+w.weights.bandwidth.sizeOf(e.Stream, replication.EntriesOf(e.Msg)...))
	l.flushLocked()
}

// flushLocked sends the frames that the queue allows.
func (l *lane) flushLocked() {
	w := l.from.host.world
	for queue := l.queue; l.queue != nil; {
		var frame outflow.Frame
		queue.Take(replication.Time(w.now()), &frame)
		if len(frame.Messages) == 0 {
			return
		}
		if w.options.Logs {
			w.tell("  %s to %s: %v", l.from, l.to, frame.Messages)
		}
		l.carryLocked(l.from, l.to, frame.Bytes, func() { l.arrive(queue, frame) })
	}
}

// carryLocked sends bytes in one direction, or breaks the connection.
func (l *lane) carryLocked(from, to *process, bytes int, arrived func()) {
	net := from.host.world.net
	net.occupy(from.host, to.host, bytes)
	d, lost, _ := net.way(from.host, to.host, "frame")
	if lost || from.over.Err() != nil {
		l.queue = nil
		return
	}
	to.host.arrive(d+from.host.asleep(), func() {
		if to.host.running() == to {
			arrived()
		}
	})
}

// arrive delivers the messages whose last piece is in frame, and confirms the frame to the sender's queue.
func (l *lane) arrive(queue *outflow.Queue, frame outflow.Frame) {
	var messages []replication.Envelope
	for _, e := range frame.Messages {
		piece, isPiece := e.Msg.(outflow.Piece)
		if isPiece {
			e.Msg = piece.Of
		}
		if piece.To == piece.Size && e.Msg != nil {
			l.to.host.world.traffic.count(l.to, &e)
			messages = append(messages, e)
		}
	}
	l.to.host.deliver(messages)
	l.mu.Lock()
	defer l.mu.Unlock()
	if frame.Ask != 0 && l.queue == queue {
		l.carryLocked(l.to, l.from, headerBytes, func() { l.from.host.deliver(l.confirm(queue, frame.Ask)) })
	}
}

func (l *lane) confirm(queue *outflow.Queue, asked replication.Time) (notices []replication.Envelope) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue == queue {
		notices = queue.Confirm(replication.Time(l.from.host.world.now()), asked)
		l.flushLocked()
	}
	return notices
}
