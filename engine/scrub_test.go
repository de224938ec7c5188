package engine_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// scrubFast has a node's scrub read as fast as it can.
func scrubFast(c *engine.Config) { c.ScrubBytes, c.ScrubEvery = math.MaxInt64, 10*time.Millisecond }

// noise is the data of entry id of a stream. It cannot be compressed.
func noise(stream replication.StreamID, id replication.EntryID) []byte {
	var b []byte
	for i := range 32 {
		sum := sha256.Sum256(fmt.Appendf(nil, "%d/%d/%d", stream, id, i))
		b = append(b, sum[:]...)
	}
	return b
}

// fill appends n entries of 1 KiB to a stream, and waits until all nodes know that they
// are committed.
func (f *fixture) fill(id replication.StreamID, n int) {
	f.t.Helper()
	f.Host(id, f.config)
	c, err := f.Nodes[0].Engine.Claim(f.ctx, engine.ClaimRequest{Stream: id, Config: f.config, Mode: engine.Wait, Lease: long, Writer: "test"})
	if err != nil {
		f.t.Fatal(err)
	}
	results := make(chan engine.AppendResult, n)
	for range n {
		if err := c.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{noise(id, c.Next())}}, func(r engine.AppendResult) { results <- r }); err != nil {
			f.t.Fatal(err)
		}
	}
	for range n {
		if r := <-results; r.Err != nil {
			f.t.Fatal(r.Err)
		}
	}
	for _, n := range f.Nodes {
		if _, err := n.Engine.WaitCommit(f.ctx, id, f.config, c.Next()-2); err != nil {
			f.t.Fatal(err)
		}
	}
	if err := c.Release(f.ctx); err != nil {
		f.t.Fatal(err)
	}
}

// flushAndStop makes a node write everything into tables, and leaves it stopped.
func (f *fixture) flushAndStop(i int) {
	f.Nodes[i].Stop()
	f.Nodes[i].Start()
	f.Nodes[i].Stop()
}

// awaitScrub waits until node i reports a result for member's replica that satisfies
// pleases.
func (f *fixture) awaitScrub(i, member int, id replication.StreamID, what string, pleases func(scrub.Result) bool) {
	f.t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		list, err := f.Nodes[i].Engine.Scrubber.Results(f.ctx, f.Nodes[member].Peer.ID, []replication.StreamID{id})
		if err == nil && pleases(list[0]) {
			return
		}
		select {
		case <-tick.C:
		case <-f.ctx.Done():
			f.t.Fatalf("the scrub of stream %d on n%d: %+v, %v; it never was %s", id, member+1, list, err, what)
		}
	}
}

// awaitTotals waits until the totals of a node's scrub satisfy pleases.
func (f *fixture) awaitTotals(n *enginetest.Node, what string, pleases func(scrub.Totals) bool) {
	f.t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !pleases(n.Engine.Scrubber.Totals()) {
		select {
		case <-tick.C:
		case <-f.ctx.Done():
			f.t.Fatalf("the totals are %+v, never those %s", n.Engine.Scrubber.Totals(), what)
		}
	}
}

// wholeHere demands that a node can read all entries of a stream from its own store.
func (f *fixture) wholeHere(i int, id replication.StreamID, n int) {
	f.t.Helper()
	list, err := storetest.Collect(f.Nodes[i].Store.Scan(node.ScanRequest{Stream: id, From: 1, To: math.MaxUint64}))
	if err == nil {
		err = replication.CheckRun(replication.Position{}, list)
	}
	if err != nil || len(list) != n {
		f.t.Fatalf("n%d has %d entries of stream %d, want %d: %v", i+1, len(list), id, n, err)
	}
}

// Damage on a disk must be found without any read of the entry, must be repaired from the
// other members, and must not affect other streams.
func TestScrubMendsBlock_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.fill(7, 300)
		f.fill(8, 300)
		n2 := f.Nodes[1]
		n2.Tune = scrubFast
		f.flushAndStop(1)
		fs, dir := n2.Disk()
		// Near the beginning of its block: the database searches for the flipped bit from
		// there.
		if err := storetest.Damage(fs, dir, noise(7, 122)[:32]); err != nil {
			t.Fatal(err)
		}
		n2.Start()
		f.awaitScrub(0, 1, 7, "mended", func(k scrub.Result) bool {
			return k.Damaged > 0 && k.Repaired == k.Damaged && k.At > 0 && k.To == 300
		})
		f.awaitScrub(1, 1, 8, "over", func(k scrub.Result) bool { return k.Damaged == 0 && k.At > 0 && k.To == 300 })
		f.wholeHere(1, 7, 300)
		f.wholeHere(1, 8, 300)
		n2.Stop()
		n2.Start()
		f.wholeHere(1, 7, 300)
	})
}

// The same holds for damage that the database cannot notice, because it was given wrong
// bytes: in the data, and in the chain.
func TestScrubMendsEntry(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.fill(7, 30)
		n2 := f.Nodes[1]
		n2.Tune = scrubFast
		data, chain := f.entry(1, 7, 10), f.entry(1, 7, 20)
		data.Data[0]++
		chain.Chain++
		for _, e := range []replication.Entry{data, chain} {
			if _, err := n2.Store.Apply([]replication.Write{{Stream: 7, Entries: []replication.Entry{e}}}, false); err != nil {
				t.Fatal(err)
			}
		}
		n2.Stop()
		n2.Start()
		f.awaitScrub(0, 1, 7, "mended", func(k scrub.Result) bool { return k.Damaged == 2 && k.Repaired == 2 })
		f.wholeHere(1, 7, 30)
		f.awaitTotals(n2, "of a mended replica", func(t scrub.Totals) bool {
			return t.Ranges == 2 && t.Damaged == 2 && t.Repaired == 2 && t.Rounds > 1 &&
				t.Entries >= 28+30 && t.Bytes >= t.Entries*uint64(len(noise(7, 1)))/2 && t.Replicas == 1 && t.Done <= 1
		})
	})
}

// entry returns an entry as it is on a node's disk.
func (f *fixture) entry(i int, stream replication.StreamID, id replication.EntryID) replication.Entry {
	f.t.Helper()
	list, err := storetest.Collect(f.Nodes[i].Store.Scan(node.ScanRequest{Stream: stream, From: id, To: id}))
	if err != nil || len(list) != 1 {
		f.t.Fatalf("entry %d on n%d: %v, %v", id, i+1, list, err)
	}
	return list[0]
}

// A single replica cannot be repaired: its damage is reported once, and the other entries
// stay readable.
func TestScrubAlone(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.fill(7, 30)
		n := f.Nodes[0]
		n.Tune = scrubFast
		bad := f.entry(0, 7, 10)
		bad.Data[0]++
		if _, err := n.Store.Apply([]replication.Write{{Stream: 7, Entries: []replication.Entry{bad}}}, false); err != nil {
			t.Fatal(err)
		}
		n.Stop()
		n.Start()
		rounds := map[int64]bool{}
		f.awaitScrub(0, 0, 7, "read three times", func(k scrub.Result) bool {
			if k.Damaged > 1 || k.Repaired > 0 {
				t.Fatalf("%+v", k)
			}
			rounds[k.At] = true
			return k.Damaged == 1 && len(rounds) > 3
		})
		st, err := n.Engine.Status.Replicas(f.ctx, 7, f.config)
		if err != nil || st[0].Status.Gaps != 0 {
			t.Fatalf("%+v, %v", st, err)
		}
	})
}

// Damage that a read has met must be counted, and all of it repaired without waiting for the next round.
func TestScrubFollowsRead_Slow(t *testing.T) {
	longtest.Slow(t)
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.fill(7, 300)
		n2 := f.Nodes[1]
		f.flushAndStop(1)
		n2.Tune = func(c *engine.Config) { c.ScrubBytes, c.ScrubEvery = math.MaxInt64, time.Hour }
		n2.Start()
		f.awaitTotals(n2, "after a round", func(t scrub.Totals) bool { return t.Rounds == 1 })
		fs, dir := n2.Disk()
		if err := storetest.Damage(fs, dir, noise(7, 122)[:32]); err != nil {
			t.Fatal(err)
		}
		if err := n2.Store.Reread(7, 1, 300); err == nil || n2.Engine.Scrubber.Totals().Ranges == 0 {
			t.Fatalf("the totals are %+v after a read with the result %v", n2.Engine.Scrubber.Totals(), err)
		}
		f.awaitTotals(n2, "after the repair", func(t scrub.Totals) bool { return t.Damaged > 0 && t.Repaired == t.Damaged })
		f.wholeHere(1, 7, 300)
	})
}

// upwardDamage is a storage in which some ascending scans fail at one entry, although descending ones can read it.
type upwardDamage struct {
	node.Storage
	entry    replication.EntryID
	failures atomic.Int64 // how many more scans fail
	scans    atomic.Int64
}

// maxScans ends a check that would never end: all later scans fail.
const maxScans = 100

func (s *upwardDamage) Scan(r node.ScanRequest) node.Scanner {
	if s.scans.Add(1) > maxScans {
		return scanWithError{err: errors.New("too many scans")}
	}
	if !r.Descending && r.From == s.entry && s.failures.Add(-1) >= 0 {
		return scanWithError{err: node.ErrDamaged}
	}
	return s.Storage.Scan(r)
}

type scanWithError struct {
	node.Scanner
	err error
}

func (scanWithError) Next() bool   { return false }
func (s scanWithError) Err() error { return s.err }
func (scanWithError) Close() error { return nil }

// A check must end if an entry is repaired while it looks for the end of the damage, and also if only descending
// scans can read that entry.
func TestCheckEndsAfterChangingDamage(t *testing.T) {
	for _, test := range []struct {
		entry, wantLast replication.EntryID
		failures        int64
		want            scrub.RunState
	}{
		{1, 30, 1, scrub.RunWhole}, {5, 30, 1, scrub.RunWhole},
		{1, 1, maxScans, scrub.RunDamaged}, {5, 5, maxScans, scrub.RunDamaged},
	} {
		scene := func(t *testing.T) {
			f := newFixture(t, 1)
			f.fill(7, 30)
			n, disk := f.Nodes[0], &upwardDamage{entry: test.entry}
			n.Stop()
			n.Wrap = func(s node.Storage) node.Storage { disk.Storage = s; return disk }
			n.Start()
			disk.failures.Store(test.failures)
			check, err := n.Engine.Verifier.Verify(7, test.entry, 0, 1000)
			if err != nil {
				t.Fatal(err)
			}
			run, _, err := check.Next(f.ctx)
			if err != nil || run.State != test.want || run.First != test.entry || run.Last != test.wantLast {
				t.Errorf("%+v: after %d scans the run is %+v, %v", test, disk.scans.Load(), run, err)
			}
		}
		t.Run(fmt.Sprint(test), func(t *testing.T) { enginetest.Run(t, scene) })
	}
}
