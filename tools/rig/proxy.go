package rig

import (
	"context"
	"io"
	"net"
	"sync"
)

// A Proxy passes TCP connections on to a server on its host, as a sidecar or a load balancer does.
type Proxy struct {
	holding sync.RWMutex // locked while the proxy holds data back
}

// newProxy listens at an address of the host until the site is closed.
func (h *Host) newProxy(i int, target string) (*Proxy, error) {
	l, err := h.listen(i)
	if err != nil {
		return nil, err
	}
	p := new(Proxy)
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			serving.Go(func() {
				defer client.Close()
				if server, err := h.dial(ctx, target); err == nil {
					p.pass(ctx, client, server)
				}
			})
		}
	})
	h.site.OnClose(func() error {
		defer serving.Wait()
		cancel()
		return l.Close()
	})
	return p, nil
}

// Buffer holds back the data that clients send, until flush is called. The server then gets the data, even if the
// clients gave up long ago.
func (p *Proxy) Buffer() (flush func()) {
	p.holding.Lock()
	return p.holding.Unlock
}

func (p *Proxy) pass(ctx context.Context, client, server net.Conn) {
	defer server.Close()
	defer context.AfterFunc(ctx, func() {
		server.Close()
		client.Close()
	})()
	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(server, heldReader{client, &p.holding})
		_ = server.(*net.TCPConn).CloseWrite()
	})
	_, _ = io.Copy(client, server)
	client.Close()
	sending.Wait()
}

// A heldReader delays the data that it has read for as long as the proxy is buffering.
type heldReader struct {
	from    io.Reader
	holding *sync.RWMutex
}

func (r heldReader) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	r.holding.RLock()
	defer r.holding.RUnlock()
	return n, err
}
