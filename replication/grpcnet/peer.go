package grpcnet

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/outflow"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// Peer is another node.
type Peer struct {
	ID   replication.NodeID
	Name string
	Addr string // host:port at which other nodes reach it
}

// PeerStatus is the state of the connections to a peer.
type PeerStatus struct {
	Peer
	Version   string // of its program; empty before the first connection
	Connected bool   // whether the live lane is up
	Since     time.Time
	Reason    string        // why it is not connected
	Absent    bool          // the last attempt to connect failed at once: nothing listens at its address
	RTT       time.Duration // of the newest ping on the live lane
	Live      LaneStatus
	Bulk      LaneStatus
}

// LaneStatus counts what goes over a lane.
type LaneStatus struct {
	Connected bool
	Queued    int    // bytes
	Dropped   uint64 // messages not sent, because the queue was full or the lane down
	Received  uint64 // messages
	Sent      uint64 // bytes
}

// peer holds the connections to another node.
type peer struct {
	ID         replication.NodeID
	Name       string
	network    Network
	live, bulk *lane
	version    atomic.Pointer[string]
	absent     atomic.Bool  // see PeerStatus
	distance   atomic.Int64 // the round trip of the idle link, in nanoseconds; 0 before the first ping

	ctx  context.Context // ends when the peer is removed or the Net is closed
	stop context.CancelCauseFunc

	mu      sync.Mutex // guards what follows
	address address
	calls   *grpc.ClientConn // for calls, made when first needed
	scans   *grpc.ClientConn // likewise for scans, which fill the buffers of a slow link
	pipes   *grpc.ClientConn // likewise for pipes
}

func (n *Net) newPeer(info Peer) *peer {
	p := &peer{ID: info.ID, Name: info.Name, network: n.cfg.Network, address: address{addr: info.Addr}}
	p.ctx, p.stop = context.WithCancelCause(n.ctx)
	p.live = &lane{net: n, peer: p, since: time.Now(), err: errNotYet, name: "live", method: methodLive, probed: true, queue: n.newQueue(n.cfg.LogBytes)}
	p.bulk = &lane{net: n, peer: p, since: time.Now(), err: errNotYet, name: "bulk", method: methodBulk, queue: n.newQueue(n.cfg.BulkBytes)}
	return p
}

// start keeps the peer's lanes open.
func (p *peer) start(n *Net) {
	for _, l := range []*lane{p.live, p.bulk} {
		n.running.Go(func() { l.dial(p.ctx) })
	}
}

// end closes all connections to the peer, without waiting for that.
func (p *peer) end(why error) {
	p.stop(why)
	p.closeCalls()
}

// closeCalls closes the connections for scans, calls and pipes; the next one dials again. The live lane
// calls it when the peer has been silent. After lost packets, TCP stays silent for as long
// again, even when the network works again.
func (p *peer) closeCalls() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeCallsLocked()
}

func (p *peer) closeCallsLocked() {
	for _, conn := range []*grpc.ClientConn{p.calls, p.scans, p.pipes} {
		if conn != nil {
			conn.Close()
		}
	}
	p.calls, p.scans, p.pipes = nil, nil, nil
}

// closeFailedCalls closes those of these connections that could not be dialled. The live lane calls it when the peer is
// back: until its next attempt, gRPC would answer every call with the old error.
func (p *peer) closeFailedCalls() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, slot := range []**grpc.ClientConn{&p.calls, &p.scans, &p.pipes} {
		if conn := *slot; conn != nil && conn.GetState() == connectivity.TransientFailure {
			conn.Close()
			*slot = nil
		}
	}
}

// send queues e for the peer.
func (p *peer) send(e *replication.Envelope) {
	if outflow.IsBackfill(e) {
		p.bulk.queue.put(e)
		return
	}
	p.live.queue.put(e)
}

// conn returns the connection in slot, which is calls, scans or pipes.
func (p *peer) conn(n *Net, slot **grpc.ClientConn, window int32) (*grpc.ClientConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := context.Cause(p.ctx); err != nil {
		return nil, err
	}
	if *slot == nil {
		conn, err := n.newConn(p.address.addr, window, p.dial)
		if err != nil {
			return nil, err
		}
		*slot = conn
	}
	return *slot, nil
}

func (p *peer) status() PeerStatus {
	s := PeerStatus{Peer: Peer{ID: p.ID, Name: p.Name, Addr: p.addr()}, RTT: time.Duration(p.live.rtt.Load()), Live: p.live.status(), Bulk: p.bulk.status()}
	if v := p.version.Load(); v != nil {
		s.Version = *v
	}
	p.live.mu.Lock()
	defer p.live.mu.Unlock()
	s.Connected, s.Since, s.Absent = p.live.up, p.live.since, !p.live.up && p.absent.Load()
	if p.live.err != nil {
		s.Reason = p.live.err.Error()
	}
	return s
}

func (l *lane) status() LaneStatus {
	s := l.queue.status()
	s.Connected, _ = l.state()
	s.Received = l.received.Load()
	return s
}
