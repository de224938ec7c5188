package grpcnet

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"

	"github.com/walle-log/walle/replication"
)

// If two nodes move shortly after one another, as in a rollout, both host names are stale, and neither node can dial
// the other. But a third node may be connected to both. It can tell one of them the IP address of the other, which is
// called a referral:
//
//	request  | the node that is wanted 8
//	answer   | the IP address at the other end of the live lane to that node, as text; empty if that lane is silent
//
// A referral is only an address to try, since the handshake decides who has answered there.

// referralMethod is answered by the Net itself.
const referralMethod = "grpcnet/refer"

// refer answers referralMethod.
func (n *Net) refer(ctx context.Context, request []byte) []byte {
	if len(request) != 8 {
		return nil
	}
	p := n.peer(replication.NodeID(binary.BigEndian.Uint64(request)))
	if p == nil || !n.Responsive(p.ID) {
		return nil
	}
	return []byte(p.locateOwn(ctx))
}

// locateOwn returns the IP address at the other end of the live lane; "" while that is down.
func (p *peer) locateOwn(context.Context) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.laneEnd
}

// locate is like locateOwn, but asks a random other node while the live lane is down.
func (p *peer) locate(ctx context.Context) string {
	if ip := p.locateOwn(ctx); ip != "" {
		return ip
	}
	var others []*peer
	for id, other := range *p.net.peers.Load() {
		if id != p.ID && p.net.Responsive(id) {
			others = append(others, other)
		}
	}
	if others == nil {
		return ""
	}
	asked := others[rand.N(len(others))]
	ctx, cancel := context.WithTimeout(ctx, 2*asked.headStart()) // its name may be stale too
	defer cancel()
	answer, err := p.net.call(ctx, asked.ID, referralMethod, binary.BigEndian.AppendUint64(nil, uint64(p.ID)))
	if _, bad := netip.ParseAddr(string(answer)); err != nil || bad != nil {
		return ""
	}
	return string(answer)
}
