package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

const stream replication.StreamID = 100

// fixture is a cluster with one stream.
type fixture struct {
	*enginetest.Cluster
	t      testing.TB
	ctx    context.Context
	config replication.Configuration
}

// newFixture starts n nodes. Those with the given indices hold the stream; without any,
// all do.
func newFixture(t testing.TB, n int, members ...int) *fixture {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	t.Cleanup(cancel)
	c := enginetest.New(t, n)
	f := &fixture{Cluster: c, t: t, ctx: ctx, config: c.Configuration(members...)}
	c.Host(stream, f.config)
	return f
}

// long is a lease that never ends during a test.
const long = time.Minute

func (f *fixture) claim(node int, mode engine.Mode, lease time.Duration) *engine.Claim {
	f.t.Helper()
	c, err := f.tryClaim(node, mode, lease)
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

func (f *fixture) tryClaim(node int, mode engine.Mode, lease time.Duration) (*engine.Claim, error) {
	return f.Nodes[node].Engine.Claim(f.ctx, engine.ClaimRequest{
		Stream: stream, Config: f.config, Mode: mode, Lease: lease, Writer: fmt.Sprintf("test on n%d", node+1),
	})
}

// brief claims with a lease so short that a test can wait for its end. The claim is quiet,
// so that appends go on after it has expired; no other node may claim the stream
// meanwhile.
func (f *fixture) brief(node int) *engine.Claim {
	f.t.Helper()
	c, err := f.Nodes[node].Engine.Claim(f.ctx, engine.ClaimRequest{
		Stream: stream, Config: f.config, Lease: 200 * time.Millisecond, Writer: "brief", Quiet: true,
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return c
}

// append appends n groups of one entry, all in flight at once, and returns their results.
func (f *fixture) append(c *engine.Claim, n int) []engine.AppendResult {
	f.t.Helper()
	results := make(chan engine.AppendResult, n)
	for range n {
		id := c.Next()
		err := c.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{payload(id)}}, func(r engine.AppendResult) { results <- r })
		if err != nil {
			f.t.Fatal(err)
		}
	}
	var list []engine.AppendResult
	for range n {
		select {
		case r := <-results:
			list = append(list, r)
		case <-f.ctx.Done():
			f.t.Fatalf("%d of %d appends were answered", len(list), n)
		}
	}
	return list
}

func (f *fixture) mustAppend(c *engine.Claim, n int) {
	f.t.Helper()
	for i, r := range f.append(c, n) {
		if r.Err != nil {
			f.t.Fatalf("append %d: %v", i, r.Err)
		}
	}
}

// mustAppendGroups appends n entries, a multiple of 100, in groups of 100.
func (f *fixture) mustAppendGroups(c *engine.Claim, n int) {
	f.t.Helper()
	results := make(chan error, n/100)
	for range n / 100 {
		var group [][]byte
		for id := c.Next(); len(group) < 100; id++ {
			group = append(group, payload(id))
		}
		err := c.Append(f.ctx, engine.AppendRequest{Payloads: group}, func(r engine.AppendResult) { results <- r.Err })
		if err != nil {
			f.t.Fatal(err)
		}
	}
	for range n / 100 {
		if err := <-results; err != nil {
			f.t.Fatal(err)
		}
	}
}

// payload is the data of entry id in the tests: it names the id.
func payload(id replication.EntryID) []byte { return fmt.Appendf(nil, "entry %d", id) }

// read reads on a node, once the node knows that entry to is committed, and demands
// exactly the entries from..to, in order.
func (f *fixture) read(node int, req engine.ReadRequest, from, to replication.EntryID) {
	f.t.Helper()
	if _, err := f.Nodes[node].Engine.WaitCommit(f.ctx, stream, f.config, max(1, to)-1); err != nil {
		f.t.Fatal(err)
	}
	n, err := f.tryRead(node, req, from, to)
	if want := int(to+1) - int(from); err == nil && n != want {
		err = fmt.Errorf("%d entries, want %d", n, want)
	}
	if err != nil {
		f.t.Fatalf("read of %d..%d on n%d: %v", from, to, node+1, err)
	}
}

func (f *fixture) tryRead(node int, req engine.ReadRequest, from, to replication.EntryID) (n int, err error) {
	req.Stream, req.Config = stream, f.config
	s, err := f.Nodes[node].Engine.Read(f.ctx, req)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	for s.Next(f.ctx) {
		entries := []replication.Entry{*s.Entry()}
		if n%3 > 0 { // vary: one by one, or all that are in memory
			entries = append(entries, s.Ahead()...)
		}
		for _, e := range entries {
			want := from + replication.EntryID(n)
			if req.Descending {
				want = to - replication.EntryID(n)
			}
			if e.ID != want || !req.NoData && string(e.Data) != string(payload(want)) || req.NoData && e.Data != nil {
				return n, fmt.Errorf("got entry %d %q, want %d", e.ID, e.Data, want)
			}
			n++
		}
	}
	return n, s.Err()
}

func wantKind(t testing.TB, err error, kind engine.Kind) *engine.Error {
	t.Helper()
	var e *engine.Error
	if !errors.As(err, &e) || e.Kind != kind {
		t.Fatalf("error %v, want kind %q", err, kind)
	}
	return e
}

// Entries appended on one node must be readable on every node, in both directions, also on
// one without a replica.
func TestAppendAndRead(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		c := f.claim(1, engine.NoWait, long)
		f.mustAppend(c, 1000)
		for node := range f.Nodes {
			f.read(node, engine.ReadRequest{}, 1, 1000)
			f.read(node, engine.ReadRequest{Descending: true}, 1, 1000)
			f.read(node, engine.ReadRequest{From: 10, To: 20}, 10, 20)
			f.read(node, engine.ReadRequest{From: 990, To: 5000}, 990, 1000)
			f.read(node, engine.ReadRequest{From: 10, To: 20, Descending: true, NoData: true}, 10, 20)
			f.read(node, engine.ReadRequest{From: 1001}, 1, 0)
			f.read(node, engine.ReadRequest{From: 20, To: 10}, 1, 0)
		}
	})
}

// The id of an append must be known when it is started, and must not change.
func TestPredictedIDs(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.NoWait, long)
		if c.Tail() != 0 || c.Next() != 1 || c.Term() != 1 {
			t.Fatalf("fresh claim: tail %d, next %d, term %d", c.Tail(), c.Next(), c.Term())
		}
		var got []replication.EntryID
		done := make(chan struct{})
		const groups = 500
		for i := range groups {
			want := c.Next()
			err := c.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{payload(want), payload(want + 1)}}, func(r engine.AppendResult) {
				if r.Err != nil || r.First != want || r.Last != want+1 || r.Term != 1 || time.Since(r.AppendedAt) > time.Minute {
					t.Errorf("group predicted as %d..%d came out as %+v", want, want+1, r)
				}
				got = append(got, r.First)
				if i == groups-1 {
					close(done)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		<-done
		for i, id := range got {
			if id != replication.EntryID(2*i+1) {
				t.Fatalf("answer %d is for entry %d", i, id)
			}
		}
		f.read(0, engine.ReadRequest{}, 1, 2*groups)
	})
}

func TestExplicitID(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.NoWait, long)
		f.mustAppend(c, 5)
		one := func(first replication.EntryID) error {
			return c.Append(f.ctx, engine.AppendRequest{First: first, Payloads: [][]byte{payload(first)}}, func(engine.AppendResult) {})
		}
		if e := wantKind(t, one(5), engine.KindEntryExists); e.Tail != 5 || e.Entry != 5 {
			t.Fatalf("%+v", e)
		}
		if e := wantKind(t, one(7), engine.KindHole); e.Tail != 5 || e.Entry != 7 {
			t.Fatalf("%+v", e)
		}
		if err := one(6); err != nil {
			t.Fatal(err)
		}
		f.mustAppend(c, 1)
		f.read(0, engine.ReadRequest{}, 1, 7)
	})
}

func TestLimits(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.NoWait, long)
		try := func(payloads ...[]byte) error {
			return c.Append(f.ctx, engine.AppendRequest{Payloads: payloads}, func(engine.AppendResult) {})
		}
		wantKind(t, try(), engine.KindInvalid)
		wantKind(t, try(make([]byte, 16<<20+1)), engine.KindTooLarge)
		wantKind(t, try(make([][]byte, 65537)...), engine.KindTooLarge)
		f.mustAppend(c, 1)
	})
}

// A claim must not fence a live writer unless it is forced, and the fenced writer must be
// told.
func TestClaimModes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		first := f.claim(0, engine.Wait, 3*time.Second)
		f.mustAppend(first, 3)
		_, err := f.tryClaim(1, engine.NoWait, long)
		if e := wantKind(t, err, engine.KindHeld); e.Holder != "test on n1" || e.Remaining <= 0 || e.Term != first.Term() {
			t.Fatalf("%+v", e)
		}
		if first.Valid() <= 0 || first.Err() != nil {
			t.Fatalf("valid for %v, %v", first.Valid(), first.Err())
		}

		second := f.claim(1, engine.Force, long)
		if second.Term() <= first.Term() || second.Tail() != 3 {
			t.Fatalf("second claim: term %d, tail %d", second.Term(), second.Tail())
		}
		<-first.Lost()
		if e := wantKind(t, first.Err(), engine.KindFenced); e.Term != second.Term() || e.Holder != "test on n2" {
			t.Fatalf("%+v", e)
		}
		err = first.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{{1}}}, func(engine.AppendResult) {})
		wantKind(t, err, engine.KindFenced)
		if first.Valid() != 0 {
			t.Fatalf("a fenced claim is valid for %v", first.Valid())
		}
		f.mustAppend(second, 3)
		f.read(2, engine.ReadRequest{}, 1, 6)
	})
}

// After a release the next claim need not wait for the lease.
func TestRelease(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		first := f.claim(0, engine.Wait, time.Hour)
		f.mustAppend(first, 3)
		if err := first.Release(f.ctx); err != nil {
			t.Fatal(err)
		}
		wantKind(t, first.Err(), engine.KindNotClaimed)
		second := f.claim(2, engine.NoWait, time.Hour)
		f.mustAppend(second, 1)
	})
}

// After a writer has died with its node, another can claim the stream once the lease has
// expired, and no acknowledged entry is lost.
func TestWriterNodeDies(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.brief(0), 100)
		f.Nodes[0].Stop()
		c := f.claim(1, engine.Wait, long)
		if c.Tail() != 100 {
			t.Fatalf("the tail is %d", c.Tail())
		}
		f.mustAppend(c, 100)
		f.Nodes[0].Start()
		f.read(0, engine.ReadRequest{}, 1, 200)
	})
}

// Without a majority an append must be reported neither as failed nor as applied, and must
// end within its timeout.
func TestNoQuorum(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 10)
		f.Nodes[1].Stop()
		f.Nodes[2].Stop()
		result := make(chan engine.AppendResult, 1)
		err := c.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{payload(11)}, Timeout: 200 * time.Millisecond}, func(r engine.AppendResult) { result <- r })
		if err != nil {
			t.Fatal(err)
		}
		wantKind(t, (<-result).Err, engine.KindUnknown)
		if b, err := f.Nodes[0].Engine.Bounds(f.ctx, stream, f.config); err != nil || b.Commit != 10 {
			t.Fatalf("bounds %+v, %v", b, err)
		}
		f.read(0, engine.ReadRequest{}, 1, 10)
		_, err = f.Nodes[0].Engine.ReadPoint(f.ctx, stream, f.config)
		wantKind(t, err, engine.KindNoQuorum)

		f.Nodes[1].Start()
		if _, err := f.Nodes[0].Engine.WaitCommit(f.ctx, stream, f.config, 10); err != nil {
			t.Fatal(err)
		}
		f.mustAppend(c, 1)
		f.read(0, engine.ReadRequest{}, 1, 12)
	})
}

// A claim that cannot succeed must end when its context does.
func TestClaimCancelled(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.claim(0, engine.Wait, time.Hour)
		ctx, cancel := context.WithTimeout(f.ctx, 50*time.Millisecond)
		defer cancel()
		_, err := f.Nodes[1].Engine.Claim(ctx, engine.ClaimRequest{Stream: stream, Config: f.config, Lease: time.Second})
		wantKind(t, err, engine.KindCancelled)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
	})
}

// TestStamp_Slow: entries get the term and the time that the caller was told, or are not
// appended.
func TestStamp_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		append1 := func(stamp engine.Stamp) engine.AppendResult {
			done := make(chan engine.AppendResult, 1)
			req := engine.AppendRequest{Payloads: [][]byte{{1}}, Stamp: stamp}
			if err := c.Append(f.ctx, req, func(r engine.AppendResult) { done <- r }); err != nil {
				t.Fatal(err)
			}
			return <-done
		}
		told := c.Stamp()
		if r := append1(told); r.Err != nil || r.Term != told.Term || !r.AppendedAt.Equal(told.At) {
			t.Fatalf("told %v, got %+v", told, r)
		}

		// A claim that dies half-way leaves its promise on one replica. The writer rises above it.
		f.Nodes[1].Engine.Deliver([]replication.Envelope{{
			From: f.Nodes[2].Peer.ID, To: f.Nodes[1].Peer.ID, Stream: stream, Claim: replication.ClaimID{Node: f.Nodes[2].Peer.ID, Nonce: 1},
			Config: f.config.Number, Msg: replication.Prepare{Term: told.Term + 1, Holder: "dies", Lease: long, Force: true},
		}})
		for c.Stamp().Term == told.Term {
			f.mustAppend(c, 1)
		}
		if r := append1(told); engine.KindOf(r.Err) != engine.KindRisen {
			t.Errorf("told an old term, got %+v", r)
		}
		now := c.Stamp()
		if r := append1(now); r.Err != nil || r.Term != now.Term || !r.AppendedAt.Equal(now.At) {
			t.Errorf("told %v, got %+v", now, r)
		}
	})
}

func TestUnhosted(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(0, engine.Wait, long), 10)
		for _, n := range f.Nodes {
			if err := n.Engine.Replicas.Delete(stream); err != nil {
				t.Fatal(err)
			}
		}
		_, err := f.tryRead(0, engine.ReadRequest{}, 1, 10)
		wantKind(t, err, engine.KindNoStream)
	})
}

// TestAbsentIsNotDropped: a node that starts or stops lacks replicas of streams that
// exist. It must not tell others that there is no such stream.
func TestAbsentIsNotDropped(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		told := func(e *engine.Engine) engine.Kind {
			err := e.ServeScan(f.ctx, node.ScanRequest{Stream: stream + 1, From: 1, To: 1}, nil)
			return engine.KindOf(engine.FromPeer(err))
		}
		n := f.Nodes[0]
		if got := told(n.Engine); got != engine.KindNoStream {
			t.Errorf("a node that serves says %q", got)
		}
		stopped := n.Engine
		n.Stop()
		if got := told(stopped); got != engine.KindShuttingDown {
			t.Errorf("a node that has stopped says %q", got)
		}
		n.Tune = func(c *engine.Config) { c.Starting = true }
		n.Start()
		if got := told(n.Engine); got != engine.KindNoQuorum {
			t.Errorf("a node that starts says %q", got)
		}
		n.Engine.Started()
		if got := told(n.Engine); got != engine.KindNoStream {
			t.Errorf("a node that has started says %q", got)
		}
	})
}

// A quiet claim expires without appends and renewals, and stays valid with them.
func TestRenew(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		const lease = time.Second
		c, err := f.Nodes[0].Engine.Claim(f.ctx, engine.ClaimRequest{Stream: stream, Config: f.config, Lease: lease, Writer: "quiet", Quiet: true})
		if err != nil {
			t.Fatal(err)
		}
		var renewed time.Time // before the last renewal began: no lease was granted earlier
		for start := time.Now(); time.Since(start) < 2*lease; {
			renewed = time.Now()
			if err := c.Renew(f.ctx); err != nil {
				t.Fatal(err)
			}
			if v := c.Valid(); v > lease*3/4 {
				t.Fatalf("valid for %v of a lease of %v", v, lease)
			}
			<-time.After(lease / 100)
		}
		if _, err = f.tryClaim(1, engine.NoWait, lease); err != nil {
			wantKind(t, err, engine.KindHeld)
			f.claim(1, engine.Wait, lease)
		}
		if since := time.Since(renewed); since < lease {
			t.Fatalf("claimed %v after a renewal", since)
		}
	})
}

// Acknowledged entries can be read after all nodes have stopped and started again, without
// a new claim on the stream.
func TestReadAfterRestartOfAll(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.brief(0), 1000)
		for _, n := range f.Nodes {
			n.Stop()
		}
		for _, n := range f.Nodes {
			n.Start()
		}
		for node := range f.Nodes {
			f.read(node, engine.ReadRequest{}, 1, 1000)
		}
	})
}

// A node without a replica must not hide which entry the others lack: the client would hear of a lost majority.
func TestReadNamesMissingEntry(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(0, engine.Wait, long), 3)
		scan, err := f.Nodes[0].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config, From: 2})
		if err != nil {
			t.Fatal(err)
		}
		defer scan.Close()
		for _, n := range f.Nodes {
			if err := n.Engine.Replicas.Delete(stream); err != nil {
				t.Fatal(err)
			}
		}
		if scan.Next(f.ctx) || wantKind(t, scan.Err(), engine.KindNoStream).Entry != 2 {
			t.Errorf("the read ends with %#v", scan.Err())
		}
	})
}
