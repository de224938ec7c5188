package grpcnet

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/internal/memnet"
	"github.com/walle-log/walle/replication"
)

// oneWay is a network in which a test can stop the bytes that travel towards the node that has dialled.
type oneWay struct {
	*memnet.Network
	resumed atomic.Pointer[chan struct{}] // nil until the bytes stop
}

type oneWayConn struct {
	net.Conn
	network *oneWay
}

func (n *oneWay) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return oneWayConn{conn, n}, nil
}

func (c oneWayConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if resumed := c.network.resumed.Load(); resumed != nil {
		<-*resumed
	}
	return n, err
}

// TestBackfillAfterStall fails if a node whose own queue is full drops the answers to a peer's pings. The bulk lane
// repeats no ping, so the peer's window would stay closed after the stall, and no gap would be filled from it again.
func TestBackfillAfterStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := &oneWay{Network: new(memnet.Network)}
		t.Cleanup(network.Wait)
		a := listen(t, Config{Self: Peer{ID: 1, Name: "a"}, Network: network}, "a:1",
			Handlers{Deliver: func([]replication.Envelope) {}})
		b := listen(t, Config{Self: Peer{ID: 2, Name: "b"}, Network: network, ControlBytes: 64 << 10}, "b:1", Handlers{})
		join(t, a, b)

		resumed := make(chan struct{})
		network.resumed.Store(&resumed)
		for b.Peers()[0].Bulk.Dropped == 0 {
			for stream := range replication.StreamID(100) {
				b.Send([]replication.Envelope{{Stream: stream, To: 1, Msg: replication.Fetch{From: 1, To: 1}}})
			}
			time.Sleep(time.Millisecond)
		}
		const size = 1 << 20
		chunk := replication.Fetched{Entries: []replication.Entry{{ID: 1, Data: make([]byte, size)}}}
		a.Send([]replication.Envelope{{Stream: 1, To: 2, Msg: chunk}})
		time.Sleep(time.Second)
		close(resumed)

		var entries []replication.Entry
		for len(entries) == 0 {
			entries = replication.EntriesOf(b.receive(t).Msg)
		}
		if got := entries[0]; got.ID != 1 || len(got.Data) != size {
			t.Errorf("got entry %d with %d bytes", got.ID, len(got.Data))
		}
	})
}

// TestSilentPeerWithFullPipe fails if the bytes that wait for a silent peer delay the news that it is silent.
func TestSilentPeerWithFullPipe(t *testing.T) {
	t.Run("plain", func(t *testing.T) { testSilentPeerWithFullPipe(t, false) })
	t.Run("redialled without TLS", func(t *testing.T) { testSilentPeerWithFullPipe(t, true) })
}

func testSilentPeerWithFullPipe(t *testing.T, redials bool) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		t.Cleanup(network.Wait)
		config := Config{Self: Peer{ID: 1, Name: "a"}, Network: network}
		if redials {
			ca := certstest.New(t)
			ca.Add(certs.Node, "a")
			config.Certificates, config.AcceptInsecure = ca.Open("a"), true
		}
		a := listen(t, config, "a:1", Handlers{})
		b := listen(t, Config{Self: Peer{ID: 2, Name: "b"}, Network: network, DialBack: time.Hour}, "b:1",
			Handlers{Pipe: func(_ replication.NodeID, p Pipe) { p.Recv() }})
		join(t, a, b)
		pipe, err := a.Pipe(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		defer pipe.Close()
		time.Sleep(time.Millisecond)

		began := time.Now()
		network.SetLatency(b.Addr(), time.Minute)
		defer network.SetLatency(b.Addr(), 0)
		if err := pipe.Send(make([]byte, laneWindow)); err != nil {
			t.Fatal(err)
		}
		_, err = pipe.Recv()
		synctest.Wait()
		if took := time.Since(began); err == nil || a.Connected(2) || took > a.cfg.DeadAfter+2*a.cfg.Ping {
			t.Errorf("after %v the pipe has the error %v, and connected is %t", took, err, a.Connected(2))
		}
	})
}
