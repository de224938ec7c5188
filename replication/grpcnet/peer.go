package grpcnet

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/outflow"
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
	Absent    bool          // the last attempt to connect found nothing, or another node, at its address
	CallsFail bool          // it is connected, but the last attempt to dial it for calls, scans or pipes has failed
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
	net        *Net
	live, bulk *lane
	version    atomic.Pointer[string]
	absent     atomic.Bool  // see PeerStatus
	distance   atomic.Int64 // the round trip of the idle link, in nanoseconds; 0 before the first ping

	ctx  context.Context // ends when the peer is removed or the Net is closed
	stop context.CancelCauseFunc

	mu      sync.Mutex // guards what follows
	address address
	laneEnd string              // the IP address at the other end of the live lane; "" while that is down
	kept    [purposes]*keptConn // each is made when first needed
}

func (n *Net) newPeer(info Peer) *peer {
	p := &peer{ID: info.ID, Name: info.Name, net: n, address: address{addr: info.Addr}}
	p.ctx, p.stop = context.WithCancelCause(n.ctx)
	p.live = &lane{net: n, peer: p, since: time.Now(), err: errNotYet, name: "live", method: methodLive, probed: true, queue: n.newQueue(n.cfg.LogBytes)}
	p.bulk = &lane{net: n, peer: p, since: time.Now(), err: errNotYet, name: "bulk", method: methodBulk, queue: n.newQueue(n.cfg.BulkBytes)}
	return p
}

// start keeps the peer's lanes open.
func (p *peer) start() {
	for _, l := range []*lane{p.live, p.bulk} {
		p.net.running.Go(func() { l.dial(p.ctx) })
	}
}

// end closes all connections to the peer, without waiting for that.
func (p *peer) end(why error) {
	p.stop(why)
	p.closeCalls(why)
}

// queueFor returns the queue of the lane that carries e.
func (p *peer) queueFor(e *replication.Envelope) *queue {
	if outflow.IsBackfill(e) {
		return p.bulk.queue
	}
	return p.live.queue
}

func (p *peer) status() PeerStatus {
	s := PeerStatus{Peer: Peer{ID: p.ID, Name: p.Name, Addr: p.addr()}, RTT: time.Duration(p.live.rtt.Load()), Live: p.live.status(), Bulk: p.bulk.status()}
	if v := p.version.Load(); v != nil {
		s.Version = *v
	}
	callsFail := p.callsFail()
	p.live.mu.Lock()
	defer p.live.mu.Unlock()
	s.Connected, s.Since, s.Absent = p.live.up, p.live.since, !p.live.up && p.absent.Load()
	s.CallsFail = p.live.up && callsFail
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
