package engine_test

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// regional is a stream on three nodes, with its writer on the first. A fourth node reads it, and is near one member.
type regional struct {
	*fixture
	engine.Peers // of the reader
	writer       *engine.Claim
	near         replication.NodeID

	callsHang, scansHang atomic.Bool  // those to the near member, and to the silent one
	trickles             atomic.Bool  // the near member tells of one more commit with each answer
	retreat              atomic.Int64 // 1 makes it as far away as the others
	farScans             atomic.Int64
	silent               atomic.Value // the first member whose scan has hung: the near one, or any after its retreat
}

const nearMember, reader = 2, 3

func newRegional(t *testing.T) *regional {
	r := &regional{fixture: newFixture(t, 4, 0, 1, 2)}
	r.near = r.Nodes[nearMember].Peer.ID
	r.Nodes[reader].Stop()
	r.Nodes[reader].Tune = func(c *engine.Config) {
		c.Nearness = func() replication.Nearness { return replication.Nearness{r.near: int(1 - r.retreat.Load())} }
		r.Peers, c.Peers = c.Peers, r
	}
	r.Nodes[reader].Start()
	r.writer = r.claim(0, engine.Wait, time.Hour)
	r.mustAppend(r.writer, 3)
	<-time.After(3 * time.Second) // all links are up
	return r
}

func (r *regional) Scan(ctx context.Context, to replication.NodeID, req node.ScanRequest) (node.Scanner, error) {
	if to != r.near {
		r.farScans.Add(1)
	}
	if r.scansHang.Load() {
		r.silent.CompareAndSwap(nil, to)
	}
	if r.scansHang.Load() && r.silent.Load() == to {
		<-ctx.Done()
	}
	return r.Peers.Scan(ctx, to, req)
}

func (r *regional) Call(ctx context.Context, to replication.NodeID, method string, body []byte) ([]byte, error) {
	if to == r.near && r.callsHang.Load() {
		<-ctx.Done()
	}
	if to == r.near && r.trickles.Load() && method == "engine/bounds" {
		<-time.After(100 * time.Millisecond)
		return binary.Append(nil, binary.BigEndian, []uint64{1, binary.BigEndian.Uint64(body[8:]) + 1})
	}
	return r.Peers.Call(ctx, to, method, body)
}

// readOften reads the stream twenty times, and returns how much simulated time that took.
func (r *regional) readOften() time.Duration {
	began := time.Now()
	for range 20 {
		if n, err := r.tryRead(reader, engine.ReadRequest{}, 1, 3); n != 3 || err != nil {
			r.t.Fatalf("%d entries, %v", n, err)
		}
	}
	return time.Since(began)
}

func (r *regional) follow() engine.Scanner {
	s, err := r.Nodes[reader].Engine.Read(r.ctx, engine.ReadRequest{Stream: stream, Config: r.config, From: 4, Follow: true})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { s.Close() })
	return s
}

// Reads must stay with the nearest member while it works, leave it at once when it hangs, and return afterwards.
func TestReadFromNearest(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		r := newRegional(t)
		for _, hang := range []*atomic.Bool{&r.callsHang, &r.scansHang} {
			r.farScans.Store(0)
			r.readOften()
			if n := r.farScans.Load(); n > 0 {
				t.Errorf("%d scans of far members", n)
			}
			hang.Store(true)
			if took := r.readOften(); took >= time.Second {
				t.Errorf("a hung member holds reads up for %v", took)
			}
			hang.Store(false)
			<-time.After(time.Minute)
		}
	})
}

// A follower must not wait for a near member that gets no entries, and must return to it when it has caught up.
func TestFollowBesideMemberThatIsBehind(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		r := newRegional(t)
		s := r.follow()
		pass := func() (waited time.Duration) {
			for range 10 {
				r.mustAppend(r.writer, 1)
				<-time.After(moment)
				began := time.Now()
				if !s.Next(r.ctx) {
					t.Fatal(s.Err())
				}
				waited += time.Since(began)
			}
			return waited
		}
		r.Lose(func(e replication.Envelope) bool { return e.To == r.near && e.From != r.Nodes[reader].Peer.ID })
		if waited := pass(); waited >= time.Second {
			t.Errorf("the follower has waited for %v", waited)
		}
		r.Lose(func(replication.Envelope) bool { return false })
		r.mustAppend(r.writer, 1)
		<-time.After(time.Minute)
		r.farScans.Store(0)
		pass()
		if n := r.farScans.Load(); n > 0 {
			t.Errorf("%d scans of far members after the near one has caught up", n)
		}
	})
}

// A follower must leave a silent member although its heartbeats keep interrupting the wait: the nearest one for the
// bounds, and any one for the entries.
func TestFollowBesideSilentMember(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		for retreat := range int64(2) {
			r := newRegional(t)
			s := r.follow()
			r.retreat.Store(retreat)
			r.callsHang.Store(retreat == 0)
			r.scansHang.Store(true)
			r.mustAppend(r.writer, 1)
			for began, arrived := time.Now(), false; !arrived; {
				if time.Since(began) >= time.Second {
					t.Fatalf("case %d: no entry after a second: %v", retreat, s.Err())
				}
				ctx, cancel := context.WithTimeout(r.ctx, 100*time.Millisecond)
				arrived = s.Next(ctx)
				cancel()
			}
		}
	})
}

// A follower must not fall behind with a near member that always has news, but too little.
func TestFollowBesideSlowMember(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		r := newRegional(t)
		s := r.follow()
		r.trickles.Store(true)
		r.mustAppend(r.writer, 100)
		began := time.Now()
		for range 100 {
			if !s.Next(r.ctx) {
				t.Fatal(s.Err())
			}
		}
		if waited := time.Since(began); waited >= 2*time.Second {
			t.Errorf("the follower has waited for %v", waited)
		}
	})
}

// A replica must fill its gap from the nearest member, whichever that is, and from another one if that is silent.
func TestRepairFromNearest(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		for _, c := range []struct{ near, silent, want int }{{0, 3, 0}, {1, 3, 1}, {1, 1, 0}} {
			f := newFixture(t, 4, 0, 1, 2)
			behind := f.Nodes[2]
			behind.Stop()
			f.mustAppend(f.claim(0, engine.Wait, long), 20)
			writer := f.claim(3, engine.Force, long) // it has none of those entries in memory
			var linked, fetched atomic.Bool
			f.Lose(func(e replication.Envelope) bool {
				if _, ok := e.Msg.(replication.Fetched); !ok || e.To != behind.Peer.ID {
					return e.To == behind.Peer.ID && !linked.Load()
				}
				silent := e.From == f.Nodes[c.silent].Peer.ID
				if !silent && !fetched.Swap(true) && e.From != f.Nodes[c.want].Peer.ID {
					t.Errorf("%+v: the entries come from the other member", c)
				}
				return silent
			})
			behind.Tune = func(cfg *engine.Config) {
				cfg.Nearness = func() replication.Nearness { return replication.Nearness{f.Nodes[c.near].Peer.ID: 1} }
			}
			behind.Start()
			<-time.After(3 * time.Second) // all links are up
			linked.Store(true)
			f.mustAppend(writer, 1)
			f.until("the gap is filled", func() bool { return fetched.Load() && behind.Engine.LastMissing(stream) == 0 })
		}
	})
}
