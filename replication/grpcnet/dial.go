package grpcnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	grpcpeer "google.golang.org/grpc/peer"
)

// A peer's host name may be stale. After the peer has moved, the name resolves for a while to nothing, or to the node
// that now has the old address. So a connection is used only after the peer has accepted a handshake on it, and gRPC
// must never redial that connection by itself.
//
// Besides the name, the Net tries the remote address of the peer's live lane. If that lane is down, it tries the
// address that another node has for the peer (referral.go):
//
//	name   ├─ dial ─ handshake ─┤
//	lane   ├─── head start ───────┼─ dial ─ handshake ─┤     at once if the name has failed
//
// Dialling only the lane's remote address would not work: behind NAT, that address belongs to another machine.

// nameHeadStart is how long a connection by name may take before the other address is tried, in addition to the round
// trips of a new connection.
const nameHeadStart = 250 * time.Millisecond

// connectTrips counts the round trips of a new connection: TCP, TLS, HTTP/2 and the handshake.
const connectTrips = 4

// WrongNodeError is in the chain of an error of Call, Scan or Pipe if another node answers at the address of the peer.
type WrongNodeError struct {
	Addr    string
	Name    string // of the node that answers
	Foreign bool   // it belongs to another cluster
	refusal error
}

func (e *WrongNodeError) Error() string { return e.refusal.Error() }
func (e *WrongNodeError) Unwrap() error { return e.refusal }

// connection is a gRPC connection together with its only socket.
type connection struct {
	*grpc.ClientConn
	socket net.Conn
}

// goodbyeTime is how long gRPC may try to tell the peer that a connection ends.
const goodbyeTime = 50 * time.Millisecond

// Close ends the connection and its streams. If the socket's buffer is full, gRPC alone would wait 5 s to write its
// GOAWAY, and only then end the streams. Most callers hold the peer's mutex meanwhile.
func (c *connection) Close() {
	cutOff := time.AfterFunc(goodbyeTime, func() { c.socket.Close() })
	defer cutOff.Stop()
	c.ClientConn.Close()
}

// connect returns a new connection on which the peer has accepted a handshake. The connection outlives ctx. The
// function locate returns an IP address to try in addition to the host name, or "".
func (p *peer) connect(ctx context.Context, window int32, locate func(context.Context) string) (conn *connection, err error) {
	timeout := p.net.cfg.OpenTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w for %v while connecting", errSilent, timeout))
	defer cancel()
	p.mu.Lock()
	address := p.address
	p.mu.Unlock()
	if hasName(address.addr) {
		conn, err = p.connectEither(ctx, address, locate, window)
	} else {
		conn, err = p.connectAt(ctx, address.addr, window)
	}
	failure, failed := errors.AsType[net.Error](err)
	p.absent.Store(failed && !failure.Timeout() || errors.As(err, new(*WrongNodeError)))
	return conn, err
}

func (p *peer) headStart() time.Duration {
	return nameHeadStart + connectTrips*time.Duration(p.distance.Load())
}

// connectEither connects by host name. It also tries the address that the function locate returns, both while the
// connection by name is slow and once more if that connection fails. If the name does not resolve, the name is
// replaced by the source address. On failure, the error is the one for the name or its replacement.
func (p *peer) connectEither(ctx context.Context, to address, locate func(context.Context) string, window int32) (*connection, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nameFailure, nameFailed := context.WithCancel(context.Background())
	defer nameFailed()
	second := make(chan *connection, 1)
	var fallback string // belongs to the goroutine of the second attempt
	go func() {
		defer close(second)
		for last := false; !last; last = nameFailure.Err() != nil {
			select {
			case <-time.After(p.headStart()):
			case <-nameFailure.Done():
			case <-ctx.Done():
				return
			}
			if fallback = withHost(to.addr, locate(ctx)); fallback == "" {
				continue
			}
			if conn, err := p.connectAt(ctx, fallback, window); err == nil {
				second <- conn
				cancel()
				return
			}
		}
	}()
	conn, err := p.connectAt(ctx, to.addr, window)
	if to.source != "" && errors.As(err, new(*net.DNSError)) {
		conn, err = p.connectAt(ctx, to.source, window)
	}
	if err == nil {
		cancel()
		if surplus := <-second; surplus != nil {
			surplus.Close()
		}
		return conn, nil
	}
	nameFailed()
	if conn = <-second; conn == nil {
		return nil, err
	}
	p.net.log.Info("a peer is not reached by its name, but at another address",
		"peer", p.Name, "id", p.ID, "addr", to.addr, "reached", fallback)
	return conn, nil
}

// connectAt connects to the peer at one address.
func (p *peer) connectAt(ctx context.Context, addr string, window int32) (_ *connection, err error) {
	defer func() {
		awaitDeadline(ctx)
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}()
	socket, err := p.net.cfg.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := &connection{socket: socket}
	if conn.ClientConn, err = p.net.newConn(addr, window, onlyOnce(socket)); err == nil {
		if err = p.confirm(ctx, conn, addr); err == nil {
			return conn, nil
		}
		conn.Close()
	}
	socket.Close() // gRPC may not have taken it
	return nil, err
}

var errLost = errors.New("the connection was lost")

// onlyOnce returns a dialer that returns socket once, and then fails. Otherwise gRPC would replace a lost connection
// without a handshake.
func onlyOnce(socket net.Conn) func(context.Context, string) (net.Conn, error) {
	unused := make(chan net.Conn, 1)
	unused <- socket
	return func(context.Context, string) (net.Conn, error) {
		select {
		case socket := <-unused:
			return socket, nil
		default:
			return nil, errLost
		}
	}
}

// noMethod is called to find out whether a node accepts a handshake.
const noMethod = ""

// confirm checks the other end of conn, which was dialled at addr. It returns nil if that end is the peer, accepts
// this node, and runs a compatible release. It also records the socket that conn really uses.
func (p *peer) confirm(ctx context.Context, conn *connection, addr string) error {
	ctx, cancel := context.WithCancel(p.net.withHandshake(ctx, p.ID))
	defer cancel()
	s, err := conn.NewStream(ctx, bothWays, methodCall)
	if err != nil {
		return streamError(err)
	}
	if other, ok := grpcpeer.FromContext(s.Context()); ok {
		if plain, ok := other.AuthInfo.(insecureInfo); ok {
			conn.socket = plain.socket // redial has replaced the first socket
		}
	}
	_ = s.SendMsg(&request{method: noMethod}) // if it fails, RecvMsg returns the reason
	if err = s.RecvMsg(new(answer)); err == nil {
		md, _ := s.Header() // the header has arrived before the answer
		return p.net.checkFarRelease(p.Name, md)
	}
	err = streamError(err)
	if other, bad := readHandshake(s.Trailer()); bad == nil && other.wire == wireVersion && other.from != p.ID {
		foreign := other.cluster != 0 && other.cluster != p.net.cluster.Load()
		return &WrongNodeError{Addr: addr, Name: other.name, Foreign: foreign, refusal: err}
	}
	return err
}
