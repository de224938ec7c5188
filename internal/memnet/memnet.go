// Package memnet is a network in memory, for tests. Unlike a socket, its connections block durably, so the clock
// of a testing/synctest bubble advances while goroutines wait for them.
//
// It has no tests of its own. To test it: go test ./replication/grpcnet
package memnet

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Latency is how long bytes take from one end of a connection to the other. Without it, a loop that repeats a request
// until a deadline would never end in a bubble.
const Latency = 100 * time.Microsecond

// A connection holds up to inFlight chunks in each direction. Further writes block, as on a socket.
const (
	chunkBytes = 32 << 10
	inFlight   = 128
)

// Network is a set of listeners and their connections. The zero value is ready to use, by any goroutine.
type Network struct {
	relays sync.WaitGroup

	mu        sync.Mutex // guards listeners
	listeners map[string]*listener
}

// Listen listens at addr, which can be any text.
func (n *Network) Listen(addr string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.listeners[addr]; old != nil && old.open.Err() == nil {
		return nil, &net.OpError{Op: "listen", Net: "memory", Addr: old.addr, Err: syscall.EADDRINUSE}
	}
	if n.listeners == nil {
		n.listeners = make(map[string]*listener)
	}
	l := &listener{addr: address(addr), conns: make(chan net.Conn)}
	l.open, l.close = context.WithCancel(context.Background())
	l.latency.Store(int64(Latency))
	n.listeners[addr] = l
	return l, nil
}

// SetLatency replaces Latency for all connections of the listener at addr, including those that are open.
func (n *Network) SetLatency(addr string, latency time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[addr].latency.Store(int64(latency))
}

// Dial returns a connection once the listener at addr has accepted it.
func (n *Network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[addr]
	n.mu.Unlock()
	failure := &net.OpError{Op: "dial", Net: "memory", Addr: address(addr), Err: syscall.ECONNREFUSED}
	if l == nil {
		return nil, failure
	}
	client, clientRelay := net.Pipe()
	server, serverRelay := net.Pipe()
	select {
	case l.conns <- server:
		n.relay(clientRelay, serverRelay, &l.latency)
		n.relay(serverRelay, clientRelay, &l.latency)
		return dialed{client, l.addr}, nil
	case <-l.open.Done():
	case <-ctx.Done():
		failure.Err = ctx.Err()
	}
	return nil, failure
}

// relay carries one direction of a connection. When the sender has closed its end, the receiver gets the remaining
// bytes, and then io.EOF.
func (n *Network) relay(from, to net.Conn, latency *atomic.Int64) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, inFlight)
	n.relays.Go(func() {
		defer close(chunks)
		for buf := make([]byte, chunkBytes); ; {
			size, err := from.Read(buf)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buf[:size]), time.Now().Add(time.Duration(latency.Load()))}
		}
	})
	n.relays.Go(func() {
		defer to.Close()
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.data) // it fails if the receiver has closed its end
		}
	})
}

// Wait returns once both ends of every connection are closed. A test calls it last, because the clock of a bubble
// stops when the test ends.
func (n *Network) Wait() { n.relays.Wait() }

// dialed is a client's end of a connection. A PostgreSQL client dials its remote address again to cancel a statement.
type dialed struct {
	net.Conn
	remote address
}

func (d dialed) RemoteAddr() net.Addr { return d.remote }

type listener struct {
	addr  address
	conns chan net.Conn
	open  context.Context // ends at Close
	close context.CancelFunc

	latency atomic.Int64 // the latency of its connections, in ns
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error   { l.close(); return nil }
func (l *listener) Addr() net.Addr { return l.addr }

type address string

func (address) Network() string  { return "memory" }
func (a address) String() string { return string(a) }
