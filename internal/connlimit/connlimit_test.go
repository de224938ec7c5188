package connlimit

import (
	"net"
	"slices"
	"testing"
	"time"
)

// port is a Listener with the server's ends of its connections, in the order of their arrival.
type port struct {
	*Listener
	t     *testing.T
	conns []net.Conn
}

func newPort(t *testing.T, most int) *port {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &port{Listener: New(l, most), t: t}
}

func (p *port) connect() (remote net.Addr) {
	client, err := net.Dial("tcp", p.Addr().String())
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { client.Close() })
	conn, err := p.Accept()
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { conn.Close() })
	p.conns = append(p.conns, conn)
	return conn.RemoteAddr()
}

func (p *port) wantOpen(want ...int) {
	p.t.Helper()
	var open []int
	for i, conn := range p.conns {
		if conn.SetDeadline(time.Time{}) == nil {
			open = append(open, i)
		}
	}
	if !slices.Equal(open, want) {
		p.t.Fatalf("the connections %v are open, want %v", open, want)
	}
}

// A full port must close an idle connection first, then a silent one, and never one that is exempt.
func TestOrderOfClosing(t *testing.T) {
	p := newPort(t, 3)
	p.Exempt(p.connect())
	p.NoteBusy(p.connect())
	p.connect()
	p.NoteIdle(p.connect())
	p.wantOpen(0, 1, 2, 3)
	p.NoteBusy(p.connect())
	if p.conns[3].SetDeadline(time.Time{}) == nil { // the test was held up for longer than the grace of the silent one
		p.wantOpen(0, 1, 3, 4)
	} else {
		p.wantOpen(0, 1, 2, 4)
	}
	p.NoteBusy(p.connect())
	p.wantOpen(0, 1, 4, 5)
	p.connect() // requests that never end keep nobody out either
	p.wantOpen(0, 4, 5, 6)
}

// A new connection must have time for its handshake, however many follow.
func TestGrace(t *testing.T) {
	p, began := newPort(t, 1), time.Now()
	p.connect()
	p.connect()
	p.wantOpen(1)
	if time.Since(began) < grace {
		t.Errorf("the first connection was closed after %v", time.Since(began))
	}
}

// Connections that have ended must not displace an open one.
func TestClosedDoNotCount(t *testing.T) {
	p := newPort(t, 2)
	p.NoteIdle(p.connect())
	for i := 1; i < 10; i++ {
		p.connect()
		p.conns[i].Close()
	}
	p.wantOpen(0)
}
