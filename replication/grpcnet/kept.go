package grpcnet

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc/connectivity"

	"github.com/walle-log/walle/internal/backoff"
)

// purpose says what a connection other than a lane is for. Each purpose has its own connection, since scans and pipes
// can fill the buffers of a slow link.
type purpose int

const (
	forCalls purpose = iota
	forScans
	forPipes
	purposes // the number of purposes
)

func (use purpose) window() int32 {
	if use == forPipes {
		return laneWindow
	}
	return askWindow
}

// keptConn is a connection other than a lane, which is kept for further requests. It is dialled in the background
// until that succeeds. Requests wait only for the first attempt. After that attempt they get the newest error at once,
// so that a silent peer does not hold up each of them. The peer's mutex guards conn and err.
type keptConn struct {
	stop  context.CancelFunc // ends the dialling
	tried chan struct{}      // closed when conn or err is set
	conn  *connection
	err   error // why there is no conn
}

// errDialAgain ends the dialling of a keptConn that is being replaced. The requests that waited for the old keptConn
// should then wait for the new one.
var errDialAgain = errors.New("the peer has connected meanwhile")

// conn returns the connection for a purpose, and dials a connection if there is none.
func (p *peer) conn(ctx context.Context, use purpose) (*connection, error) {
	for {
		c, err := p.keep(use)
		if err != nil {
			return nil, err
		}
		select {
		case <-c.tried:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		p.mu.Lock()
		conn, err := c.conn, c.err
		p.mu.Unlock()
		if err != errDialAgain {
			return conn, err
		}
	}
}

// keep returns the keptConn for a purpose. It replaces a keptConn whose connection was lost.
func (p *peer) keep(use purpose) (*keptConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := context.Cause(p.ctx); err != nil {
		return nil, err
	}
	if c := p.kept[use]; c != nil && c.conn != nil && isLost(c.conn) {
		p.dropLocked(use, errDialAgain)
	}
	if p.kept[use] == nil {
		ctx, stop := context.WithCancel(p.ctx)
		c := &keptConn{stop: stop, tried: make(chan struct{})}
		p.kept[use] = c
		p.net.running.Go(func() { p.dialKept(ctx, c, use) })
	}
	return p.kept[use], nil
}

// isLost reports whether a connection has ended. gRPC may report a new connection as still connecting even after that
// connection has carried a call.
func isLost(conn *connection) bool {
	state := conn.GetState()
	return state != connectivity.Ready && state != connectivity.Connecting
}

// dialKept dials c until it is connected or ctx ends.
func (p *peer) dialKept(ctx context.Context, c *keptConn, use purpose) {
	tried := sync.OnceFunc(func() { close(c.tried) })
	delay := backoff.Delay{Min: p.net.cfg.RetryMin, Max: p.net.cfg.RetryMax}
	for {
		conn, err := p.connect(ctx, use.window(), p.locateOwn)
		p.mu.Lock()
		if p.kept[use] == c {
			c.conn, c.err = conn, err
		} else if err == nil {
			conn.Close()
		}
		p.mu.Unlock()
		tried()
		if err == nil || !backoff.Sleep(ctx, delay.Next()) {
			return
		}
	}
}

// dropLocked closes the connection for a purpose, or stops dialling it. The requests that wait for it fail with the
// given error.
func (p *peer) dropLocked(use purpose, why error) {
	c := p.kept[use]
	if c == nil {
		return
	}
	c.stop()
	if c.conn != nil {
		c.conn.Close()
	}
	c.conn, c.err, p.kept[use] = nil, why, nil
}

// closeCalls closes the connections other than the lanes; the next request dials again.
func (p *peer) closeCalls(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeCallsLocked(why)
}

func (p *peer) closeCallsLocked(why error) {
	for use := range purposes {
		p.dropLocked(use, why)
	}
}

// linked records that a live lane to the given remote address is about to come up. The connections that are still
// being dialled start afresh. Otherwise requests would get an old error, or wait for a name that no longer leads to
// the peer.
func (p *peer) linked(remote string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.laneEnd = remote
	p.absent.Store(false)
	for use, c := range p.kept {
		if c != nil && c.conn == nil {
			p.dropLocked(purpose(use), errDialAgain)
		}
	}
}

// unlinked notes that the live lane has ended. If the lane was silent, the other connections are closed too. The peer
// may have moved. And even if the network has recovered, TCP's back-off could keep those connections silent for as long
// again as the outage has lasted.
func (p *peer) unlinked(silent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.laneEnd = ""
	if silent {
		p.closeCallsLocked(errSilent)
	}
}

// callsFail reports whether the last attempt to dial a connection other than a lane has failed.
func (p *peer) callsFail() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.kept {
		if c != nil && c.err != nil {
			return true
		}
	}
	return false
}
