package relay

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/query/pgerror"
)

// relay is one client whose session is on a node of another cluster.
type relay struct {
	proxy   *Proxy
	cluster string // the name of the other cluster
	client  *socket.Conn

	mu   sync.Mutex       // guards what follows
	node *socket.Conn     // nil until a node has taken the client
	key  login.SessionKey // the key of the remote session; zero until the client has logged in
}

// keepalive applies to both connections of a relay. It is the same as a session's default.
var keepalive = socket.Keepalive{
	Probes: net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 15 * time.Second, Count: 3},
}

// session returns the connection to the node that has the session, and the session's key. The connection is nil if no
// node has the session.
func (r *relay) session() (*socket.Conn, login.SessionKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.node, r.key
}

const (
	// connectTimeout is how long a client waits while no node of another cluster answers.
	connectTimeout = 5 * time.Second
	// nodeTimeout is how long one of these nodes may take for each step of connecting, before the next one is tried.
	nodeTimeout = 2 * time.Second
)

// connect finds a node that takes the client, and returns a reader for that node's messages.
func (r *relay) connect(startup *login.Startup) (*bufio.Reader, *pgerror.Error) {
	ctx, cancel := progress.WithTimeout(r.proxy.running, connectTimeout)
	defer cancel()
	state := r.proxy.cfg.Remote.Reach(ctx, r.cluster)
	why := state.Err
	for _, node := range r.proxy.cfg.Remote.NearestFirst(state.Nodes) {
		from, err := r.try(ctx, node.SQLAddr, startup.RelayedTo(state.Number))
		if err == nil {
			return from, nil
		}
		why = err
		r.proxy.cfg.Remote.NodeFailed(r.cluster, node)
	}
	if r.proxy.running.Err() != nil {
		return nil, login.ErrStopping
	}
	return nil, errUnreachable(r.cluster, why)
}

// errUnreachable is the error for a client when no node of the cluster that it asks for answers. On this SQLSTATE,
// libpq and other clients try their next host, which may be able to reach the cluster.
func errUnreachable(cluster string, why error) *pgerror.Error {
	e := &pgerror.Error{Code: pgerrcode.CannotConnectNow,
		Message: fmt.Sprintf("cannot reach cluster \"%s\"", cluster),
		Hint:    "See walle.clusters, or connect to a node of that cluster."}
	if failed, ok := errors.AsType[*engine.Error](why); ok {
		e.Detail = failed.Detail
	} else if why != nil {
		e.Detail = fmt.Sprintf("The last node that was tried: %v.", why)
	}
	return e
}

// try sends the client's StartupMessage to a node, and waits for the first answer.
func (r *relay) try(ctx context.Context, addr string, startup []byte) (*bufio.Reader, error) {
	ctx, cancel := progress.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	conn, err := r.proxy.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	from := bufio.NewReader(conn)
	if _, err = conn.Write(startup); err == nil {
		err = refusedNow(from)
	}
	if !stop() {
		return nil, fmt.Errorf("%s: no answer", addr)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.node = conn
	return from, nil
}

// refusedNow peeks at a node's first message. It returns an error if that node accepts no clients at the moment, so
// that another node can be tried. Any other refusal is passed on to the client.
func refusedNow(from *bufio.Reader) error {
	head, err := from.Peek(5)
	if err != nil || head[0] != 'E' {
		return err
	}
	message, err := from.Peek(1 + int(binary.BigEndian.Uint32(head[1:])))
	if err != nil {
		return err
	}
	var e pgproto3.ErrorResponse
	if err := e.Decode(message[5:]); err != nil {
		return err
	}
	if e.Code == pgerrcode.CannotConnectNow || e.Code == pgerrcode.TooManyConnections {
		return errors.New(e.Message)
	}
	return nil
}

// run passes bytes in both directions until one side closes. The parameter ahead holds the bytes that the client has
// already sent.
func (r *relay) run(from *bufio.Reader, ahead []byte) {
	client, node := r.client, r.node
	// Clear the login's deadline. An error means that the client has gone, which the next read reports.
	_ = client.SetReadDeadline(time.Time{})
	r.client.Tune(keepalive)
	r.node.Tune(keepalive)
	if state, secure := node.TLS(); secure {
		unwatch := r.proxy.cfg.Certificates.Watch(state.PeerCertificates, certs.Node, func(error) { node.Close() })
		defer unwatch()
	}
	up := make(chan struct{})
	go func() {
		defer close(up)
		_, err := node.Write(ahead)
		if err == nil {
			err = pass(node, client)
		}
		// Half-close the connection, so that the node sees the client's last message and then EOF, as on a direct
		// connection.
		if err != nil || node.CloseWrite() != nil {
			node.Close()
		}
	}()
	if r.greet(from) == nil {
		expectReceipt := func() { client.ExpectReceipt(claimReceiptTimeout, func() { client.Close() }) }
		rest, _ := from.Peek(from.Buffered()) // cannot fail
		answers := io.MultiReader(bytes.NewReader(rest), node)
		_ = pass(&claimSpotter{to: client, spotted: expectReceipt}, answers) // whichever side has gone, both connections end
	}
	node.Close()
	_ = client.SetReadDeadline(time.Unix(1, 0)) // ends the other direction
	<-up
	client.Linger()
}

// greet forwards the node's messages up to the first ReadyForQuery, and records the session's key.
func (r *relay) greet(from *bufio.Reader) error {
	to := bufio.NewWriter(r.client)
	for ready := false; !ready; {
		head, err := from.Peek(5)
		if err != nil {
			return errors.Join(err, to.Flush())
		}
		kind, size := head[0], 1+int64(binary.BigEndian.Uint32(head[1:]))
		if kind == 'K' && size == 13 {
			body, err := from.Peek(13)
			if err != nil {
				return err
			}
			r.setKey(login.ParseSessionKey(body[5:]))
		}
		if _, err := io.CopyN(to, from, size); err != nil {
			return errors.Join(err, to.Flush())
		}
		if ready = kind == 'Z'; ready || from.Buffered() == 0 {
			if err := to.Flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *relay) setKey(key login.SessionKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.key = key
}
