package engine_test

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// A node that leaves a stream and becomes a member again at once must keep its replica, which may have
// acknowledged entries as a member.
func TestLeaveAndReturn(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		e := f.Nodes[0].Engine
		others := f.Configuration(1, 2)
		others.Number = 3
		again := replication.Configuration{Number: 4, Members: f.config.Members, Old: others.Members}
		for _, c := range []replication.Configuration{others, again} {
			if err := e.Configure(stream, c); err != nil {
				t.Fatal(err)
			}
		}
		if err := e.Replicas.Leave(stream, others); err != nil || !e.Replicas.Hosts(stream) {
			t.Fatalf("the replica is deleted: %v", err)
		}
	})
}

// A majority was lost, and the stream goes on with n3 alone. A lost node that comes back has not heard of that yet.
// What it says about the stream is not true any more. A reader would wait for entries that do not exist, and get
// others than those that were appended since.
func TestReadIgnoresVoidReplica(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 5, 0, 1, 2)
		c := f.claim(0, engine.Wait, time.Second)
		f.mustAppend(c, 2)
		f.waitCommitted(2, 2)
		f.Nodes[2].Stop()
		f.mustAppend(c, 5)
		f.waitCommitted(0, 7)
		f.Nodes[0].Stop()
		f.Nodes[1].Stop()

		f.Nodes[2].Start()
		alone := replication.Configuration{Number: 2, Members: []replication.NodeID{f.Nodes[2].Peer.ID}, Recovered: 2}
		again := replication.Configuration{Number: 3, Members: f.Configuration(0, 2, 3).Members, Old: alone.Members, Recovered: 2}
		f.configure(alone, 2, 3, 4)
		c = f.claim(2, engine.Wait, time.Second)
		done := make(chan error, 1)
		err := c.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{[]byte("new")}}, func(r engine.AppendResult) { done <- r.Err })
		if err = errors.Join(err, <-done, c.Release(f.ctx)); err != nil {
			t.Fatal(err)
		}
		f.configure(again, 2, 3, 4)
		if err := f.Nodes[3].Engine.Replicas.Host(stream, again); err != nil {
			t.Fatal(err)
		}
		f.Nodes[0].Start()
		for len(f.Nodes[4].Engine.Reports(f.ctx, stream, again)) < 3 {
			if f.ctx.Err() != nil {
				t.Fatal("n1 does not answer")
			}
		}

		for range 20 { // each scan begins with a random member
			scan, err := f.Nodes[4].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: again, From: 3})
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for scan.Next(f.ctx) {
				got = append(got, string(scan.Entry().Data))
			}
			if err := errors.Join(scan.Err(), scan.Close()); err != nil || !slices.Equal(got, []string{"new"}) {
				t.Fatalf("read %q, %v", got, err)
			}
		}

		// Nor may n1 count because the question whether it is void gets no answer.
		f.Nodes[2].Stop()
		f.Nodes[3].Stop()
		reader := f.Nodes[4]
		reader.Stop()
		reader.Tune = func(c *engine.Config) { c.Transport, c.QuestionTimeout = mute{c.Transport}, 100*time.Millisecond }
		reader.Start()
		f.configure(again, 4)
		if commit, err := reader.Engine.WaitCommit(f.ctx, stream, again, 3); err == nil {
			t.Fatalf("the commit is %d", commit)
		}
	})
}

// mute is a transport that loses all messages. Calls and scans still work.
type mute struct{ node.Transport }

func (mute) Send([]replication.Envelope) {}

// After the loss of a majority, the survivor can be read before anybody claims the stream again, which may take as long as
// the old lease. New members do not change that.
func TestReadBeforeFirstClaim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 5, 0, 1, 2)
		f.mustAppend(f.claim(0, engine.Wait, time.Minute), 2)
		f.waitCommitted(2, 2)
		f.Nodes[0].Stop()
		f.Nodes[1].Stop()
		alone := replication.Configuration{Number: 2, Members: []replication.NodeID{f.Nodes[2].Peer.ID}, Recovered: 2}
		f.configure(alone, 2, 3, 4)
		next := replication.Configuration{Number: 3, Members: f.Configuration(2, 3, 4).Members, Old: alone.Members, Recovered: 2}
		f.configure(next, 2, 3, 4)
		for _, n := range []int{3, 4} {
			if err := f.Nodes[n].Engine.Replicas.Host(stream, next); err != nil {
				t.Fatal(err)
			}
		}
		if point, err := f.Nodes[4].Engine.ReadPoint(f.ctx, stream, next); err != nil || point != 2 {
			t.Fatalf("the last entry is %d, %v", point, err)
		}
		f.read(4, engine.ReadRequest{}, 1, 2)
	})
}

// A trim point that was chosen before a recovery must not delete the entries that got those ids after it.
func TestTrimAcrossRecovery(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 2)
		f.waitCommitted(2, 2)
		if err := c.Release(f.ctx); err != nil {
			t.Fatal(err)
		}
		late := engine.TrimRequest{Stream: stream, Config: f.config, First: 3}
		f.configure(replication.Configuration{Number: 2, Members: []replication.NodeID{f.Nodes[2].Peer.ID}, Recovered: 2}, 0, 1, 2)
		f.mustAppend(f.claim(2, engine.Wait, long), 2)
		for _, n := range []int{0, 2} { // without and with the writer
			if first, err := f.Nodes[n].Engine.Trim(f.ctx, late); engine.KindOf(err) != engine.KindInvalid {
				t.Errorf("n%d has trimmed to %d, %v", n+1, first, err)
			}
		}
		f.read(2, engine.ReadRequest{}, 1, 4)
	})
}

// configure tells nodes about a configuration.
func (f *fixture) configure(config replication.Configuration, nodes ...int) {
	f.t.Helper()
	f.config = config
	for _, n := range nodes {
		if err := f.Nodes[n].Engine.Configure(stream, config); err != nil {
			f.t.Fatal(err)
		}
	}
}

// leaving is a storage whose node leaves the stream when a scan begins.
type leaving struct {
	node.Storage
	leave func()
}

func (l leaving) Scan(r node.ScanRequest) node.Scanner {
	l.leave()
	return l.Storage.Scan(r)
}

// A read goes on with another member if the replica leaves this node meanwhile. The stream has not been dropped.
func TestReadOutlivesLeave(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(1, engine.Wait, time.Minute), 10)
		others := f.Configuration(1, 2)
		others.Number = 3
		n := f.Nodes[0]
		var once sync.Once
		n.Stop()
		n.Wrap = func(s node.Storage) node.Storage {
			return leaving{s, func() {
				once.Do(func() {
					if err := errors.Join(n.Engine.Configure(stream, others), n.Engine.Replicas.Leave(stream, others)); err != nil {
						t.Error(err)
					}
				})
			}}
		}
		n.Start()
		f.waitCommitted(0, 10)
		f.read(0, engine.ReadRequest{}, 1, 10)
	})
}
