package bench

import (
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// link simulates the distance between two nodes. It delays traffic in each direction by delay, plus a random time of
// up to jitter. Bytes keep their order.
type link struct{ delay, jitter time.Duration }

// proxy forwards connections to one node over a link.
type proxy struct {
	link
	to       string // address of the node
	listener net.Listener
	running  sync.WaitGroup

	mu     sync.Mutex // guards what follows
	open   map[net.Conn]bool
	closed bool
}

// openProxy listens on a free port of this machine.
func openProxy(l link, to string) (*proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{link: l, to: to, listener: listener, open: make(map[net.Conn]bool)}
	p.running.Go(p.accept)
	return p, nil
}

func (p *proxy) addr() string { return p.listener.Addr().String() }

func (p *proxy) accept() {
	for {
		from, err := p.listener.Accept()
		if err != nil {
			return // the listener was closed
		}
		p.running.Go(func() { p.pass(from) })
	}
}

// pass connects a caller to the node until one of them hangs up.
func (p *proxy) pass(from net.Conn) {
	to, err := net.Dial("tcp", p.to)
	if err != nil {
		from.Close()
		return
	}
	if !p.keep(from, to) {
		return
	}
	defer p.drop(from, to)
	var ways sync.WaitGroup
	ways.Go(func() { p.carry(to, from) })
	ways.Go(func() { p.carry(from, to) })
	ways.Wait()
}

// keep registers connections so that close will close them. It returns false if close has already been called.
func (p *proxy) keep(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		if p.closed {
			c.Close()
		} else {
			p.open[c] = true
		}
	}
	return !p.closed
}

func (p *proxy) drop(conns ...net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		c.Close()
		delete(p.open, c)
	}
}

// piece is the data of one read, and the time at which to deliver it.
type piece struct {
	data []byte
	at   time.Time
}

// inTransit is how many pieces of up to pieceBytes may be on their way in one direction.
const (
	inTransit  = 4096
	pieceBytes = 64 << 10
)

// carry copies data in one direction, with the delay of the link.
func (p *proxy) carry(to, from net.Conn) {
	pieces := make(chan piece, inTransit)
	var writing sync.WaitGroup
	writing.Go(func() {
		for piece := range pieces {
			time.Sleep(time.Until(piece.at))
			if _, err := to.Write(piece.data); err != nil {
				from.Close() // this ends the read loop below; remaining pieces are discarded
			}
		}
	})
	buf := make([]byte, pieceBytes)
	var last time.Time
	for {
		n, err := from.Read(buf)
		if n > 0 {
			at := time.Now().Add(p.delay + time.Duration(rand.Int64N(int64(p.jitter)+1)))
			if at.Before(last) {
				at = last
			}
			last = at
			pieces <- piece{append([]byte(nil), buf[:n]...), at}
		}
		if err != nil {
			break
		}
	}
	close(pieces)
	writing.Wait()
	if half, ok := to.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // the other end may have gone
	}
}

// close ends all connections.
func (p *proxy) close() error {
	err := p.listener.Close()
	p.mu.Lock()
	p.closed = true
	for c := range p.open {
		c.Close()
	}
	p.mu.Unlock()
	p.running.Wait()
	return err
}
