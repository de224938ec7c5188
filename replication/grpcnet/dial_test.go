package grpcnet

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Besides a listener's address, a name may lead to one of these.
const (
	nowhere   = "nowhere"    // packets are lost
	noAddress = "no address" // the name server does not know the name
)

// lossyIP leads nowhere, too.
const lossyIP = "127.0.0.9"

// names is a network on loopback in which a test says where the name "peer" leads, whatever the port.
type names struct {
	tcp
	leadsTo atomic.Value // a string
	numeric atomic.Int32 // how often an IP address was dialled

	mu    sync.Mutex // guards conns
	conns []net.Conn // that were dialled
}

func (n *names) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if strings.HasPrefix(addr, lossyIP) {
		addr = nowhere
	} else if hasName(addr) {
		addr = n.leadsTo.Load().(string)
	} else {
		n.numeric.Add(1)
	}
	switch addr {
	case nowhere:
		<-ctx.Done()
		return nil, ctx.Err()
	case noAddress:
		return nil, &net.DNSError{Name: "peer", Err: "no such host", IsNotFound: true}
	}
	conn, err := n.tcp.Dial(ctx, addr)
	if err == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.conns = append(n.conns, conn)
	}
	return conn, err
}

// breakAll closes the connections that were dialled.
func (n *names) breakAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, conn := range n.conns {
		conn.Close()
	}
}

// moved is a caller with a peer that has dialled both lanes, and a third node of their cluster.
type moved struct {
	names               *names
	caller, peer, third *host
}

// newMoved starts the nodes, and lets the name lead nowhere. The peer announces its own port. Behind NAT it announces
// that of the third node, so that the third node answers at the address from which the peer has connected.
func newMoved(t *testing.T, secure, behindNAT bool) *moved {
	var files *certs.Directory
	if secure {
		ca := certstest.New(t)
		ca.Add(certs.Node, "n")
		files = ca.Open("n")
	}
	m := &moved{names: new(names)}
	m.names.leadsTo.Store(nowhere)
	m.third = listen(t, Config{Self: Peer{ID: 3, Name: "third"}, Certificates: files}, "127.0.0.1:0", Handlers{})
	announced := "peer:0"
	if behindNAT {
		announced = withHost(m.third.Addr(), "peer")
	}
	entries := &log{ended: make(chan error, 100)}
	m.peer = listen(t, Config{Self: Peer{ID: 1, Name: "peer", Addr: announced}, Certificates: files}, "127.0.0.1:0",
		Handlers{Call: echo, Scan: entries.scan, Pipe: func(_ replication.NodeID, p Pipe) {
			if message, err := p.Recv(); err == nil && p.Send(message) == nil {
				p.Recv()
			}
		}})
	m.caller = listen(t, Config{
		Self: Peer{ID: 2, Name: "caller"}, Certificates: files, Network: m.names, DialBack: time.Hour, Ping: time.Hour,
	}, "127.0.0.1:0", Handlers{})
	m.caller.SetPeers([]Peer{m.peer.Self()})
	return m
}

func (m *moved) connect(t *testing.T) {
	m.peer.SetPeers([]Peer{m.caller.asPeer()})
	m.caller.await(t, "all lanes are up", allUp)
}

func (m *moved) call(t *testing.T) error {
	got, err := m.caller.Call(t.Context(), 1, "echo", []byte("call"))
	if err == nil && string(got) != "call" {
		t.Errorf("the call returned %q", got)
	}
	return err
}

// expectReachable fails unless the first call, scan and pipe succeed.
func (m *moved) expectReachable(t *testing.T) {
	t.Helper()
	if err := m.call(t); err != nil {
		t.Error(err)
	}
	scan, err := m.caller.Scan(t.Context(), 1, node.ScanRequest{From: 1, To: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer scan.Close()
	if !scan.Next() || scan.Entry().ID != 1 {
		t.Errorf("the scan has not returned entry 1: %v", scan.Err())
	}
	pipe, err := m.caller.Pipe(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	err = pipe.Send([]byte("pipe"))
	if got, failure := pipe.Recv(); string(got) != "pipe" {
		t.Errorf("the pipe returned %q: %v", got, errors.Join(err, failure))
	}
}

// eventually waits for something that the Net does in the background.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not so after %v: %s", patience, what)
		}
	}
}

// TestStaleName fails if a request to a connected peer fails because its name leads elsewhere.
func TestStaleName(t *testing.T) {
	unused, err := port.Hold(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unused.Close() })
	for _, secure := range []bool{false, true} {
		for _, to := range []string{nowhere, noAddress, "no process", "another node"} {
			t.Run(to, func(t *testing.T) {
				t.Parallel()
				m := newMoved(t, secure, false)
				addrs := map[string]string{
					nowhere: nowhere, noAddress: noAddress, "no process": unused.Addr(0), "another node": m.third.Addr(),
				}
				m.names.leadsTo.Store(addrs[to])
				if _, err := m.caller.Call(shortly(t), 1, "echo", nil); !errors.Is(err, ErrNotSent) {
					t.Errorf("before the peer has connected: %v", err)
				}
				m.connect(t)
				m.expectReachable(t)
				if s := m.caller.Peers()[0]; s.CallsFail || s.Absent {
					t.Errorf("the peer stands as %+v", s)
				}
			})
		}
	}
}

// TestBothNamesStale fails if two nodes that have both moved cannot connect, although a third one has a lane to each.
func TestBothNamesStale(t *testing.T) {
	for _, secure := range []bool{false, true} {
		for _, to := range []string{nowhere, noAddress} {
			t.Run(to, func(t *testing.T) {
				t.Parallel()
				var files *certs.Directory
				if secure {
					ca := certstest.New(t)
					ca.Add(certs.Node, "n")
					files = ca.Open("n")
				}
				stale := new(names)
				stale.leadsTo.Store(to)
				start := func(self Peer) *host {
					return listen(t, Config{Self: self, Certificates: files, Network: stale, OpenTimeout: time.Hour}, "127.0.0.1:0", Handlers{Call: echo})
				}
				a, b := start(Peer{ID: 1, Name: "a", Addr: "a:0"}), start(Peer{ID: 2, Name: "b", Addr: "b:0"})
				third := listen(t, Config{Self: Peer{ID: 3, Name: "third"}, Certificates: files, Network: stale}, "127.0.0.1:0", Handlers{})
				for _, h := range []*host{a, b, third} {
					h.SetPeers([]Peer{a.Self(), b.Self(), third.asPeer()})
				}
				eventually(t, "a and b are connected", func() bool { return a.Connected(2) && b.Connected(1) })
				if got, err := a.Call(t.Context(), 2, "echo", []byte("call")); string(got) != "call" {
					t.Errorf("the call returned %q: %v", got, err)
				}
			})
		}
	}
}

// TestUselessReferral fails if a referral that leads nowhere keeps a node from dialling the address from which a peer
// with an unknown name has connected.
func TestUselessReferral(t *testing.T) {
	m := newMoved(t, false, false)
	m.names.leadsTo.Store(noAddress)
	m.connect(t)
	conn, err := m.caller.peer(1).connect(t.Context(), askWindow, func(context.Context) string { return lossyIP })
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}

// TestLostConnection fails if a connection is dialled again without a handshake, after the name has become wrong.
func TestLostConnection(t *testing.T) {
	m := newMoved(t, false, false)
	m.names.leadsTo.Store(m.peer.Addr())
	m.connect(t)
	m.expectReachable(t)
	m.names.leadsTo.Store(m.third.Addr())
	m.names.breakAll()
	for _, c := range m.caller.peer(1).kept {
		eventually(t, "the loss is noticed", func() bool { return isLost(c.conn) })
	}
	m.expectReachable(t)
}

// TestBehindNAT fails if a node at the address from which a peer has connected is taken for that peer, or if the name
// is not used again once it is right.
func TestBehindNAT(t *testing.T) {
	for _, secure := range []bool{false, true} {
		m := newMoved(t, secure, true)
		m.names.leadsTo.Store(m.third.Addr())
		m.connect(t)
		err := m.call(t)
		wrong, ok := errors.AsType[*WrongNodeError](err)
		if !ok || wrong.Name != "third" || wrong.Addr != m.peer.Self().Addr || wrong.Foreign {
			t.Errorf("with both addresses wrong: %v", err)
		}
		if s := m.caller.Peers()[0]; !errors.Is(err, ErrNotSent) || errors.Is(err, ErrAbsent) || !s.CallsFail {
			t.Errorf("the call failed with %v, and the peer stands as %+v", err, s)
		}
		m.names.leadsTo.Store(m.peer.Addr())
		eventually(t, "calls work again", func() bool { return !m.caller.Peers()[0].CallsFail })
		m.expectReachable(t)
	}
}

// TestNameComesFirst fails if the address from which a peer has connected is dialled although its name works, or after
// the peer has gone.
func TestNameComesFirst(t *testing.T) {
	m := newMoved(t, false, true)
	m.names.leadsTo.Store(m.peer.Addr())
	m.connect(t)
	eventually(t, "the only ping is answered", func() bool { return m.caller.peer(1).distance.Load() != 0 })
	m.caller.peer(1).distance.Store(int64(time.Hour)) // so that a slow machine does not use up the head start
	m.expectReachable(t)
	m.peer.Close()
	m.caller.await(t, "the peer is gone", func(s PeerStatus) bool { return !s.Connected })
	eventually(t, "the peer is absent", func() bool { return errors.Is(m.call(t), ErrAbsent) })
	if n := m.names.numeric.Load(); n != 0 {
		t.Errorf("the stranger was dialled %d times", n)
	}
}

// TestAnotherNodeAtAddress fails if the error about a peer that is down does not name the node that has its address.
func TestAnotherNodeAtAddress(t *testing.T) {
	for cluster, foreign := range map[uint64]bool{testCluster: false, testCluster + 1: true} {
		other := listen(t, Config{Self: Peer{ID: 3, Name: "other"}, Cluster: cluster}, "127.0.0.1:0", Handlers{})
		caller := newHost(t, 1, Handlers{})
		caller.SetPeers([]Peer{{ID: 2, Name: "n2", Addr: other.Addr()}})
		_, err := caller.Call(t.Context(), 2, "echo", nil)
		wrong, ok := errors.AsType[*WrongNodeError](err)
		if !ok || wrong.Name != "other" || wrong.Foreign != foreign || !errors.Is(err, ErrAbsent) {
			t.Errorf("cluster %d: %v", cluster, err)
		}
	}
}
