package grpcnet

import (
	"context"
	"net"
	"time"
)

// farAway is from which round trip on a connection counts as one between regions.
const farAway = 10 * time.Millisecond

// tcp is the real Network. It tunes the connections between regions.
type tcp struct{}

func (tcp) Listen(addr string) (net.Listener, error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return distantListener{listener}, nil
}

// distantListener tunes the connections that it accepts.
type distantListener struct{ net.Listener }

func (l distantListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		tolerateLoss(conn, farAway)
	}
	return conn, err
}

func (tcp) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err == nil {
		tolerateLoss(conn, farAway)
	}
	return conn, err
}
