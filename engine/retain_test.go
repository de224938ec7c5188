package engine_test

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// retain applies limits on a node, and returns the first entry that is left. A majority has trimmed
// by then, which need not include that node.
func (f *fixture) retain(node int, age time.Duration, bytes int64) (first replication.EntryID) {
	f.t.Helper()
	e := f.Nodes[node].Engine
	retained, err := e.Limits.FirstRetained(f.ctx, engine.RetainRequest{Stream: stream, Config: f.config, Age: age, Bytes: bytes})
	if retained > 0 {
		_, err = e.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: retained})
	}
	if err != nil {
		f.t.Fatal(err)
	}
	list, err := e.Status.Replicas(f.ctx, stream, f.config)
	if err != nil {
		f.t.Fatal(err)
	}
	for _, r := range list {
		first = max(first, r.Status.First)
	}
	return first
}

// appendMegabyte appends ten groups of 100 entries that cannot be compressed, and waits until all nodes have them.
func (f *fixture) appendMegabyte() {
	t := f.t
	c := f.claim(0, engine.Wait, long)
	group := make([][]byte, 100)
	for i := range group {
		group[i] = make([]byte, 1000)
		rand.Read(group[i])
	}
	done := make(chan error, 10)
	for range 10 {
		if err := c.Append(f.ctx, engine.AppendRequest{Payloads: group}, func(r engine.AppendResult) { done <- r.Err }); err != nil {
			t.Fatal(err)
		}
	}
	for range 10 {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	for i := range f.Nodes {
		f.waitCommitted(i, 1000)
	}
}

// A limit in bytes must keep about that much, in whole groups, and never less than the
// last group.
func TestRetainBytes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.appendMegabyte()
		for _, step := range []struct {
			bytes int64
			want  replication.EntryID
		}{{2_000_000, 1}, {580_000, 401}, {260_000, 701}, {1, 901}, {1, 901}} {
			if first := f.retain(1, 0, step.bytes); first != step.want {
				t.Errorf("%d bytes: the first entry is %d, want %d", step.bytes, first, step.want)
			}
		}
	})
}

// Entries that are not known to be committed must not displace those that are.
func TestUncommittedBytesDoNotCount(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.appendMegabyte()
		if first, err := f.Nodes[0].Engine.Limits.FirstWithinHere(stream, 500, 580_000); first != 0 || err != nil {
			t.Errorf("the committed half is within the limit, and the first entry is %d: %v", first, err)
		}
	})
}

// bloated is a store on which entries seem to take four times their space.
type bloated struct{ *store.Store }

func (b bloated) SeekSize(stream replication.StreamID, from, to replication.EntryID, bytes uint64) (replication.EntryID, error) {
	return b.Store.SeekSize(stream, from, to, bytes/4)
}

// Entries must not be deleted because a minority overestimates their size, not even while the
// members that know better are down.
func TestRetainBytesByMajority(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.Nodes[0].Wrap = func(s node.Storage) node.Storage { return bloated{s.(*store.Store)} }
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		f.appendMegabyte()
		if first := f.retain(0, 0, 2_000_000); first != 1 {
			t.Errorf("the stream is within its limit, and the first entry is %d", first)
		}
		f.Nodes[2].Stop()
		if first := f.retain(0, 0, 580_000); first != 401 {
			t.Errorf("half of the stream is within its limit, and the first entry is %d", first)
		}
	})
}

// aheadClock is a clock whose time of day is a year ahead.
type aheadClock struct{ node.Clock }

func (c aheadClock) Wall() int64 { return c.Clock.Wall() + (365 * 24 * time.Hour).Microseconds() }

// Entries must not be deleted because the clock of a minority is wrong. Once they are old
// for a majority, all of them go, and the next one gets the next id.
func TestRetainAge(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(2, engine.Wait, long)
		f.mustAppend(c, 10)
		f.read(0, engine.ReadRequest{}, 1, 10)
		for wrong, want := range []replication.EntryID{1, 11} {
			n := f.Nodes[wrong]
			n.Tune = func(c *engine.Config) { c.Clock = aheadClock{c.Clock} }
			n.Stop()
			n.Start()
			f.read(wrong, engine.ReadRequest{}, 1, 10)
			if first := f.retain(wrong, time.Hour, 0); first != want {
				t.Errorf("%d clocks are ahead: the first entry is %d, want %d", wrong+1, first, want)
			}
		}
		f.mustAppend(c, 1)
		f.read(2, engine.ReadRequest{}, 11, 11)
	})
}

// Young entries must not be deleted because their time is damaged on one node.
func TestRetainDamaged(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(2, engine.Wait, long), 10)
		f.read(0, engine.ReadRequest{}, 1, 10)
		done := f.Nodes[0].Store.Read(replication.Read{Stream: stream, From: 1, To: 10, MaxBytes: 1 << 20})
		if len(done.Entries) != 10 {
			t.Fatal(done.Entries, done.Err)
		}
		for i := range done.Entries[:5] {
			done.Entries[i].AppendedAt = 1
		}
		if _, err := f.Nodes[0].Store.Apply([]replication.Write{{Stream: stream, Entries: done.Entries}}, false); err != nil {
			t.Fatal(err)
		}
		if first := f.retain(0, time.Hour, 0); first != 1 {
			t.Errorf("the first entry is %d", first)
		}
	})
}

// A long retention may act some minutes late, but not days, and not at all if it has to be exact.
func TestRetainSlack(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.mustAppend(f.claim(0, engine.Wait, long), 10)
		n := f.Nodes[0]
		n.Tune = func(c *engine.Config) { c.Clock = aheadClock{c.Clock} }
		n.Stop()
		n.Start()
		f.read(0, engine.ReadRequest{}, 1, 10)
		for _, test := range []struct {
			overdue time.Duration
			exact   bool
			want    replication.EntryID
		}{{-time.Hour, true, 0}, {time.Second, true, 11}, {time.Second, false, 0}, {11 * time.Minute, false, 11}} {
			req := engine.RetainRequest{Stream: stream, Config: f.config, Age: 365*24*time.Hour - test.overdue, Exact: test.exact}
			if first, err := n.Engine.Limits.FirstRetained(f.ctx, req); first != test.want || err != nil {
				t.Errorf("%+v: the first entry is %d: %v", test, first, err)
			}
		}
	})
}
