package relay

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/walle-log/walle/pgfront/login"
)

// Forward passes a request on if it is for a relayed session.
func (p *Proxy) Forward(request login.Request) {
	for _, r := range p.list() {
		if node, key := r.session(); node != nil && key == request.Key {
			_ = p.send(node.RemoteAddr(), request) // the protocol has no answer that could report an error
		}
	}
}

// End refuses new clients, and asks the other clusters to end all relayed sessions, with login.Leave or login.Stop. The
// nodes of those clusters then tell the relayed clients, as they would tell their own. End returns when the requests
// have been handled.
func (p *Proxy) End(how login.RequestKind) {
	p.stop()
	var sending sync.WaitGroup
	for _, r := range p.list() {
		node, key := r.session()
		if node == nil {
			continue
		}
		sending.Go(func() {
			if key == (login.SessionKey{}) || p.send(node.RemoteAddr(), login.Request{Kind: how, Key: key}) != nil {
				node.Close()
			}
		})
	}
	sending.Wait()
}

// send makes a request on a connection of its own, and waits until the node has handled it.
func (p *Proxy) send(to net.Addr, request login.Request) error {
	ctx, cancel := context.WithTimeout(context.Background(), nodeTimeout)
	defer cancel()
	conn, err := p.dial(ctx, to.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write(request.Encode()); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(nodeTimeout)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}
