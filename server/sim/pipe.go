package sim

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
)

// pipeEnd is one end of a grpcnet.Pipe. Its messages arrive in order. It closes with its process.
type pipeEnd struct {
	process *process
	peer    *pipeEnd
	open    context.Context // ends when it is closed
	cancel  context.CancelFunc
	signal  chan struct{} // a message has arrived
	// late is the delay of its last message, if the pipe was reset. The peer notices the reset even later.
	late atomic.Int64

	mu       sync.Mutex     // guards the rest
	sent     int            // how many messages it has sent
	received int            // how many messages Recv has returned
	arrived  map[int][]byte // messages by their numbers; a nil message says that the peer has closed
}

func newPipeEnd(p *process) *pipeEnd {
	e := &pipeEnd{process: p, signal: make(chan struct{}, 1), arrived: make(map[int][]byte)}
	e.open, e.cancel = context.WithCancel(p.over)
	return e
}

// Pipe implements sequencer.Peers.
func (p *process) Pipe(ctx context.Context, to replication.NodeID) (grpcnet.Pipe, error) {
	at := p.host.world.hostOf(to).running()
	if at == nil || at.shared() == nil || p.over.Err() != nil {
		return nil, errRefused
	}
	p.pipes.Add(1)
	here, there := newPipeEnd(p), newPipeEnd(at)
	here.peer, there.peer = there, here
	context.AfterFunc(ctx, here.Close)
	context.AfterFunc(here.open, func() { here.send(nil, 2*time.Duration(here.late.Load())) })
	context.AfterFunc(there.open, func() { there.send(nil, 2*time.Duration(there.late.Load())) })
	go at.shared().Serve(p.host.self.ID, there)
	return here, nil
}

// Responsive implements sequencer.Peers.
func (p *process) Responsive(id replication.NodeID) bool { return p.hasHeard(id, unresponsiveAfter) }

// Send sends a message. Now and then it also breaks the pipe at this end, and the message arrives late.
func (e *pipeEnd) Send(message []byte) error {
	if e.open.Err() != nil {
		return errBroken
	}
	late := e.process.host.world.net.resets(e.process.host)
	e.send(message, late)
	if late > 0 {
		e.late.Store(int64(late))
		e.Close()
	}
	return nil
}

func (e *pipeEnd) send(message []byte, late time.Duration) {
	e.mu.Lock()
	number := e.sent
	e.sent++
	e.mu.Unlock()
	from, to := e.process.host, e.peer.process.host
	from.world.net.occupy(from, to, len(message))
	from.world.net.connection(from, to, "pipe", message, func() {
		time.Sleep(late)
		e.peer.arrive(number, message)
	}, func() {
		e.Close()
		e.peer.Close() // the peer's pings have gone unanswered for just as long
	})
}

func (e *pipeEnd) arrive(number int, message []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.arrived[number] = message
	select {
	case e.signal <- struct{}{}:
	default:
	}
}

func (e *pipeEnd) Recv() ([]byte, error) {
	for e.open.Err() == nil {
		switch message, ok := e.next(); {
		case message != nil:
			return message, nil
		case ok:
			e.Close()
		default:
			select {
			case <-e.signal:
			case <-e.open.Done():
			}
		}
	}
	return nil, errBroken
}

func (e *pipeEnd) next() (message []byte, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if message, ok = e.arrived[e.received]; ok {
		delete(e.arrived, e.received)
		e.received++
	}
	return message, ok
}

func (e *pipeEnd) Close() { e.cancel() }

// resets decides whether a pipe breaks now, which happens only in runs that lose messages. If so, it returns the delay
// of the pipe's last message. Otherwise it returns 0.
func (n *network) resets(from *host) (late time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	w := n.world
	if late, n.reset = n.reset, 0; late > 0 {
		return late
	}
	if r := w.chance(forShared, uint64(from.index), uint64(w.now())); r.Float64() < w.weights.loss {
		return between(r, 1, 4*w.weights.think+20*w.weights.delay)
	}
	return 0
}

// resetNext breaks the pipe that carries the next message, and delays that message.
func (n *network) resetNext(late time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reset = late
}
