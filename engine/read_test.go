package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// A read that follows returns every entry once, in order, as it is committed, on members
// and on other nodes. It continues after a call that was cancelled.
func TestFollow(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 10)
		for _, node := range []int{0, 2, 3} {
			next := c.Next()
			s, err := f.Nodes[node].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config, From: next - 5, Follow: true})
			if err != nil {
				t.Fatal(err)
			}
			expect := func(from, to replication.EntryID) {
				t.Helper()
				for id := from; id <= to; id++ {
					if !s.Next(f.ctx) || s.Entry().ID != id || string(s.Entry().Data) != string(payload(id)) {
						t.Fatalf("n%d: want entry %d, got %v, %v", node+1, id, s.Entry(), s.Err())
					}
				}
			}
			expect(next-5, next-1)
			short, cancel := context.WithTimeout(f.ctx, 20*time.Millisecond)
			if s.Next(short) {
				t.Fatalf("n%d: entry %v before it was appended", node+1, s.Entry())
			}
			cancel()
			wantKind(t, s.Err(), engine.KindCancelled)
			f.mustAppend(c, 500)
			expect(next, next+499)
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// A replica that missed entries must not hide them: the read gets them from another
// member.
func TestReadAcrossGap(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 10)
		f.Nodes[2].Stop()
		f.mustAppendGroups(c, 5000)
		f.Nodes[2].Start()
		f.mustAppend(c, 10)
		f.read(2, engine.ReadRequest{}, 1, 5020)
		f.read(2, engine.ReadRequest{Descending: true}, 1, 5020)
	})
}

// When a member stops, a read from it goes on with another member.
func TestReadOutlivesMember(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		c := f.claim(0, engine.Wait, long)
		const entries = 8000
		f.mustAppendGroups(c, entries)
		if _, err := f.Nodes[3].Engine.WaitCommit(f.ctx, stream, f.config, entries-1); err != nil {
			t.Fatal(err)
		}
		s, err := f.Nodes[3].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config, To: entries})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for id := replication.EntryID(1); id <= entries; id++ {
			if !s.Next(f.ctx) || s.Entry().ID != id {
				t.Fatalf("want entry %d, got %v, %v", id, s.Entry(), s.Err())
			}
			if id == 100 {
				f.Nodes[1].Stop()
			}
			if id == 3000 {
				f.Nodes[2].Stop()
			}
		}
		if s.Next(f.ctx) {
			t.Fatalf("entry %d after the last", s.Entry().ID)
		}
	})
}

// A linearizable read returns what was acknowledged on any node, also after the writer has
// died before the others heard that it was committed.
func TestReadPoint(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, 3*time.Second)
		for n := replication.EntryID(1); n <= 50; n++ {
			f.mustAppend(c, 1)
			point, err := f.Nodes[2].Engine.ReadPoint(f.ctx, stream, f.config)
			if err != nil || point < n {
				t.Fatalf("entry %d is acknowledged, the read point is %d, %v", n, point, err)
			}
			if got, err := f.tryRead(2, engine.ReadRequest{}, 1, n); err != nil || got < int(n) {
				t.Fatalf("entry %d is acknowledged, a read gives %d entries, %v", n, got, err)
			}
		}
		f.mustAppend(c, 1)
		f.Nodes[0].Stop()
		point, err := f.Nodes[2].Engine.ReadPoint(f.ctx, stream, f.config)
		if err != nil || point < 51 {
			t.Fatalf("the read point is %d, %v", point, err)
		}
		f.read(2, engine.ReadRequest{}, 1, 51)
	})
}

// The same holds on a node without a replica: the member that it reads from may be behind
// the one that told it the read point.
//
// It runs outside a bubble, where replicas fall behind each other by chance.
func TestReadPointWithoutReplica_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t, 4, 0, 1, 2)
	c := f.claim(0, engine.Wait, time.Minute) // a lease that ends lets ReadPoint claim the stream itself
	entries := uint64(4000)
	if testing.Short() {
		entries = 500
	}
	var acknowledged atomic.Uint64
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		for acknowledged.Load() < entries && !t.Failed() {
			for _, r := range f.append(c, 3) {
				if r.Err != nil {
					t.Errorf("append: %v", r.Err)
					return
				}
			}
			acknowledged.Add(3)
		}
	}()
	for n := uint64(0); n < entries && !t.Failed(); {
		n = acknowledged.Load()
		if _, err := f.Nodes[3].Engine.ReadPoint(f.ctx, stream, f.config); err != nil {
			t.Fatal(err)
		}
		from := replication.EntryID(max(1, n))
		got, err := f.tryRead(3, engine.ReadRequest{From: from}, from, 0)
		if err != nil || n > 0 && got == 0 {
			t.Fatalf("entry %d is acknowledged, a read from there on gives %d entries, %v", n, got, err)
		}
	}
}

func TestStatus(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(0, engine.Wait, time.Minute), 10)
		for node := range f.Nodes {
			if _, err := f.Nodes[node].Engine.WaitCommit(f.ctx, stream, f.config, 9); err != nil {
				t.Fatal(err)
			}
		}
		f.Nodes[2].Stop()
		list, err := f.Nodes[1].Engine.Status.Replicas(f.ctx, stream, f.config)
		if err != nil {
			t.Fatal(err)
		}
		reached := 0
		for i, r := range list {
			if r.Node != f.config.Members[i] {
				t.Fatalf("member %d is %v, want %v", i, r.Node, f.config.Members[i])
			}
			if r.Node == f.Nodes[2].Peer.ID && (r.Reached || r.Hosted) {
				t.Fatalf("a stopped node answered %+v", r)
			}
			if r.Reached {
				reached++
				if s := r.Status; !r.Hosted || s.Holder != "test on n1" || s.Lease != time.Minute || s.Flush != 10 {
					t.Fatalf("%+v", r)
				}
			}
		}
		if reached != 2 {
			t.Fatalf("%d members were reached", reached)
		}
	})
}

// A replica that its writer never reached must not be taken for the whole stream: a read
// on it returns what the others have, and respects their trim, also when no writer is
// left.
func TestReadOnStraggler(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.Nodes[2].Stop()
		f.mustAppend(f.brief(0), 100)
		if _, err := f.Nodes[1].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: 10}); err != nil {
			t.Fatal(err)
		}
		f.Nodes[0].Stop()
		f.Nodes[1].Stop()
		for _, n := range f.Nodes {
			n.Start()
		}
		f.read(0, engine.ReadRequest{}, 10, 100) // the others know the commit
		if _, err := f.Nodes[2].Engine.ReadPoint(f.ctx, stream, f.config); err != nil {
			t.Fatal(err)
		}
		f.read(2, engine.ReadRequest{}, 10, 100)
		f.read(2, engine.ReadRequest{Descending: true}, 10, 100)
	})
}

// heldBack is a storage whose syncs wait for end once slow is closed.
type heldBack struct {
	node.Storage
	slow <-chan struct{} // closed when syncs begin to wait
	end  <-chan struct{} // closed when they end
}

type heldBackPending struct {
	node.Pending
	of heldBack
}

func (s heldBack) Apply(writes []replication.Write, sync bool) (node.Pending, error) {
	p, err := s.Storage.Apply(writes, sync)
	return heldBackPending{p, s}, err
}

func (p heldBackPending) Wait() error {
	select {
	case <-p.of.slow:
		<-p.of.end
	default:
	}
	return p.Pending.Wait()
}

// A read on a node must return every entry that was acknowledged there before, even if the
// replica there is the last to have it: a program that appends, disconnects and connects
// again finds its entries.
func TestReadAfterAcknowledged(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		slow, end := make(chan struct{}), make(chan struct{})
		f.Nodes[0].Wrap = func(s node.Storage) node.Storage { return heldBack{s, slow, end} }
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 1)
		f.read(0, engine.ReadRequest{}, 1, 1) // so that the node's knowledge counts as fresh
		close(slow)
		defer close(end)
		f.mustAppend(c, 1)
		c.Drop()
		if n, err := f.tryRead(0, engine.ReadRequest{}, 1, 2); err != nil || n != 2 {
			t.Fatalf("%d of 2 entries: %v", n, err)
		}
	})
}

// The first read after a restart of all nodes must return every acknowledged entry,
// although no node knows then which entries are committed.
func TestFirstReadAfterRestartOfAll(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		f.mustAppend(f.brief(0), 10)
		for _, n := range f.Nodes {
			n.Stop()
		}
		for _, n := range f.Nodes {
			n.Start()
		}
		f.readsAll(10, 0, 1, 2, 3)
	})
}

// readsAll demands that a first read on each of the nodes returns so many entries.
func (f *fixture) readsAll(entries int, nodes ...int) {
	f.t.Helper()
	for _, node := range nodes {
		if n, err := f.tryRead(node, engine.ReadRequest{}, 1, 0); err != nil || n != entries {
			f.t.Errorf("a read on n%d has %d of %d entries, %v", node+1, n, entries, err)
		}
	}
}

// waitCommitted waits until the replica on a node knows that an entry is committed. WaitCommit is
// content with what another member knows.
func (f *fixture) waitCommitted(node int, id replication.EntryID) {
	f.t.Helper()
	f.until(fmt.Sprintf("n%d commits entry %d", node+1, id), func() bool {
		p, ok := f.Nodes[node].Engine.Progress(stream)
		return ok && p.Commit() >= id
	})
}

// waitFlush waits until all members have an entry on their disks.
func (f *fixture) waitFlush(node int, id replication.EntryID) {
	f.t.Helper()
	for everywhere := false; !everywhere; {
		list, err := f.Nodes[node].Engine.Status.Replicas(f.ctx, stream, f.config)
		if err != nil {
			f.t.Fatal(err)
		}
		everywhere = !slices.ContainsFunc(list, func(r status.Replica) bool { return r.Status.Flush < id })
	}
}

// discreet is the transport of a writer that does not tell the members what is committed.
type discreet struct{ node.Transport }

func (d discreet) Send(envelopes []replication.Envelope) {
	envelopes = slices.Clone(envelopes)
	for i := range envelopes {
		if m, ok := envelopes[i].Msg.(replication.Append); ok {
			m.Commit = 0
			envelopes[i].Msg = m
		}
	}
	d.Transport.Send(envelopes)
}

// A read must not miss the last entries of a writer that died before it told the others
// that they are committed, even if the others heard from it a moment ago.
func TestReadAfterWriterDied(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		f.mustAppend(f.brief(1), 10)
		f.readsAll(10, 1, 2, 3)
		f.Nodes[0].Tune = func(c *engine.Config) { c.Transport = discreet{c.Transport} }
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		c := f.claim(0, engine.Wait, long)
		f.readsAll(10, 1, 2, 3) // so that their knowledge counts as fresh
		f.mustAppend(c, 10)
		f.waitFlush(1, 20)
		var lost []<-chan struct{}
		for _, n := range f.Nodes[1:] {
			lost = append(lost, n.Net.Changed())
		}
		f.Nodes[0].Stop()
		for _, link := range lost {
			<-link
		}
		f.readsAll(20, 1, 2, 3)
	})
}

// A read must not miss entries that only one of the remaining disks has: whether they were
// acknowledged is decided after the lease of their writer.
func TestReadOfLastCopy(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.brief(0), 10)
		f.readsAll(10, 0, 1, 2)
		f.Nodes[2].Stop()
		f.Nodes[0].Tune = func(c *engine.Config) { c.Transport = discreet{c.Transport} }
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		f.mustAppend(f.brief(0), 10)
		f.Nodes[0].Stop()
		f.Nodes[2].Start()
		f.readsAll(20, 2, 1)
	})
}

// endless is a storage that has lost all entries of the test's stream, including the last one, which Load needs.
type endless struct {
	node.Storage
	lost *atomic.Bool
}

func (s endless) Scan(r node.ScanRequest) node.Scanner {
	if r.Stream == stream && s.lost.Load() {
		r.From, r.To = 1<<40, 1<<40
	}
	return s.Storage.Scan(r)
}

func (s endless) Load(id replication.StreamID) (replication.Loaded, bool, error) {
	if id == stream && s.lost.Load() {
		return replication.Loaded{}, false, &store.CorruptError{Stream: id, Err: errors.New("its last entry cannot be read")}
	}
	return s.Storage.Load(id)
}

// A read goes to another member also if the damage includes the end of the log.
func TestReadOfReplicaWithoutEnd(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		var lost atomic.Bool
		f.Nodes[2].Tune = func(c *engine.Config) { c.Storage = endless{c.Storage, &lost} }
		f.Nodes[2].Stop()
		f.Nodes[2].Start()
		f.mustAppend(f.claim(0, engine.Wait, long), 10)
		f.waitCommitted(2, 10)
		lost.Store(true)
		f.read(2, engine.ReadRequest{}, 1, 10)
	})
}
