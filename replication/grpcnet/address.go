package grpcnet

import (
	"context"
	"net"
	"net/netip"

	grpcpeer "google.golang.org/grpc/peer"
)

// address is where a peer is dialled.
type address struct {
	addr string // host:port
	// The field source is the IP address from which the peer has connected, with the port of addr. It is "" if the
	// peer has not connected. It is dialled if the host name in addr does not resolve. The name may not resolve because
	// a node that listens on all addresses announces its machine's name, which other nodes may not know.
	source string
	own    bool // addr is from the peer's handshake
}

// addr returns the peer's current address.
func (p *peer) addr() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.address.addr
}

// suggest sets the peer's address to one that this node has learned from other nodes. Such an address may be outdated,
// so it does not replace the address that a connected peer has announced itself.
func (p *peer) suggest(addr string) {
	up, _ := p.live.state()
	p.mu.Lock()
	defer p.mu.Unlock()
	if addr != p.address.addr && !(up && p.address.own) {
		p.address = address{addr: addr}
		p.closeCallsLocked(errDialAgain)
	}
}

// learn sets the address that the peer has announced in a handshake. ctx is the context of the gRPC stream.
func (n *Net) learn(ctx context.Context, p *peer, addr string) {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return
	}
	learned := address{addr: addr, source: withHost(addr, remoteIP(ctx)), own: true}
	p.mu.Lock()
	before := p.address
	p.address = learned
	if before.addr != addr {
		p.closeCallsLocked(errDialAgain)
	}
	p.mu.Unlock()
	if before.addr != addr {
		n.log.Info("a peer has a new address", "peer", p.Name, "id", p.ID, "addr", addr, "before", before.addr)
		n.notifyChanged()
	}
}

// remoteIP returns the IP address at the other end of the stream with the context ctx; "" if it has none.
func remoteIP(ctx context.Context) string {
	if remote, ok := grpcpeer.FromContext(ctx); ok {
		if tcp, ok := remote.Addr.(*net.TCPAddr); ok {
			return tcp.IP.String()
		}
	}
	return ""
}

// withHost returns host with the port of addr; "" if either is missing.
func withHost(addr, host string) string {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// hasName reports whether the host of addr is a name, and not an IP address.
func hasName(addr string) bool {
	_, err := netip.ParseAddrPort(addr)
	return err != nil
}

// withBoundPort returns addr with the listener's actual port, if addr has port 0.
func withBoundPort(addr string, bound net.Addr) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port != "0" {
		return addr
	}
	_, port, _ = net.SplitHostPort(bound.String()) // a listener's address always has a port
	return net.JoinHostPort(host, port)
}
