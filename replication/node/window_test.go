package node_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// fill appends groups of size bytes until the window is full, and returns how many fit.
func fill(t *testing.T, w *node.Writer, size int, opts node.AppendOptions, r *replies) (groups int) {
	t.Helper()
	for {
		err := w.Append([][]byte{make([]byte, size)}, opts, r.to(groups))
		if errors.Is(err, node.ErrFull) {
			return groups
		}
		if err != nil {
			t.Fatal(err)
		}
		groups++
	}
}

const windowBytes = 1 << 20

// newWindow opens a node on which the given number of streams have a writer. Nothing becomes
// durable before release is called.
func newWindow(t *testing.T, streams int) (c *cluster, writers []*node.Writer, release func()) {
	t.Helper()
	c = newCluster(t, 1)
	c.kill(1)
	c.open(1, node.Limits{WindowBytes: windowBytes})
	for i := range streams {
		id := stream + replication.StreamID(i)
		c.host(id)
		writers = append(writers, c.claim(1, id, replication.ClaimWait))
	}
	return c, writers, c.stores[1].holdSyncs()
}

// inFlight checks how much of the window is in use, to about a group.
func (c *cluster) inFlight(want int64) {
	c.t.Helper()
	synctest.Wait()
	if got := c.nodes[1].Held().InFlight; got > want+4096 || got < want-4096 {
		c.t.Fatalf("%d bytes are in flight, not about %d", got, want)
	}
}

// However many streams there are, all their writers together have at most one window in flight,
// and writers that wait leave room for the next one.
func TestWindowIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, writers, release := newWindow(t, 5)
		r := newReplies()
		groups := fill(t, writers[0], 1000, node.AppendOptions{}, r)
		c.inFlight(windowBytes / 2)
		for _, w := range writers[1:] {
			groups += fill(t, w, 1000, node.AppendOptions{}, r)
		}
		c.inFlight(windowBytes / 32 * 31)
		release()
		for _, a := range r.wait(groups) {
			if a.Outcome != replication.Applied {
				t.Fatalf("an append is %v: %v", a.Outcome, a.Why)
			}
		}
		c.inFlight(0)
	})
}

// A group larger than the free space is taken when nothing else is in flight; otherwise it
// could never be appended. Other streams keep their small share beside it.
func TestWindowLargeGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, writers, release := newWindow(t, 2)
		r := newReplies()
		first := fill(t, writers[0], 2*windowBytes, node.AppendOptions{}, r)
		second := fill(t, writers[1], 1000, node.AppendOptions{}, r)
		if first != 1 || second != 1 {
			t.Fatalf("%d large groups were taken, and then %d small ones", first, second)
		}
		release()
		r.wait(2)
		c.inFlight(0)
	})
}

// A caller that found the window full continues as soon as there is room, no matter which
// stream made it.
func TestWindowIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, writers, release := newWindow(t, 3)
		r := newReplies()
		groups := fill(t, writers[0], 2*windowBytes, node.AppendOptions{}, r)
		waited := make(chan error)
		for _, w := range writers[1:] {
			go func() { waited <- w.AwaitRoom(t.Context()) }()
		}
		synctest.Wait()
		select {
		case <-waited:
			t.Fatal("there is room in a window that is full")
		default:
		}
		release()
		if err := errors.Join(<-waited, <-waited); err != nil {
			t.Fatal(err)
		}
		r.wait(groups)

		release = c.stores[1].holdSyncs()
		defer release()
		fill(t, writers[0], 2*windowBytes, node.AppendOptions{}, r)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := writers[1].AwaitRoom(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("waited with an end: %v", err)
		}
		go func() { waited <- writers[1].AwaitRoom(t.Context()) }()
		synctest.Wait()
		writers[1].Drop()
		if err := <-waited; err != nil {
			t.Fatalf("waited until the writer was dropped: %v", err)
		}
	})
}

// An append that was answered as unknown stays in memory until it is committed, so it still
// counts as in flight. Otherwise clients that continue after each answer would fill the memory
// while a disk hangs.
func TestWindowOfUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, writers, release := newWindow(t, 2)
		r := newReplies()
		opts := node.AppendOptions{Timeout: time.Second}
		groups := fill(t, writers[0], 1000, opts, r)
		for _, a := range r.wait(groups) {
			if a.Outcome != replication.Unknown {
				t.Fatalf("an append to a disk that stands still is %v", a.Outcome)
			}
		}
		c.inFlight(windowBytes / 2)
		release()
		c.inFlight(0)

		release = c.stores[1].holdSyncs()
		defer release()
		r = newReplies()
		r.wait(fill(t, writers[1], 1000, opts, r))
		writers[1].Drop()
		c.inFlight(0) // the writer is gone
	})
}

// withStuckWriters returns some writers whose streams have lost their majority, and one on the same node that has one.
func withStuckWriters(t *testing.T, count replication.StreamID) (c *cluster, stuck []*node.Writer, healthy *node.Writer) {
	c = newCluster(t, 2)
	c.kill(1)
	c.open(1, node.Limits{WindowBytes: windowBytes})
	for i := range count {
		c.host(stream + 1 + i)
		w, err := c.nodes[1].Claim(t.Context(), node.ClaimRequest{Stream: stream + 1 + i, Config: c.config, Lease: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		stuck = append(stuck, w)
	}
	c.kill(2)
	c.config.Members = c.config.Members[:1]
	c.host(stream)
	return c, stuck, c.claim(1, stream, replication.ClaimWait)
}

// hasRoom reports whether w gets room within five seconds.
func (c *cluster) hasRoom(w *node.Writer) bool {
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	return w.AwaitRoom(ctx) == nil
}

// Streams that have lost their majority must not stop the appends of other streams, however long their writers last.
// Their memory is limited all the same: from the fifth window on, their claims end.
func TestWindowBesideStuckWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stuck, healthy := withStuckWriters(t, 7)
		for i, w := range stuck {
			if groups := fill(t, w, windowBytes, node.AppendOptions{}, newReplies()); groups != 1 {
				t.Fatalf("writer %d has begun %d groups", i, groups)
			}
			r := newReplies()
			if groups := fill(t, healthy, windowBytes/4, node.AppendOptions{}, r); groups != 0 {
				t.Fatalf("%d groups have begun in a full window", groups)
			}
			if !c.hasRoom(healthy) {
				t.Fatalf("beside %d stuck writers, another one has no room", i+1)
			}
			synctest.Wait() // a writer that is shed frees its bytes a moment after it has made room
			if err := healthy.Append([][]byte{make([]byte, windowBytes/4)}, node.AppendOptions{}, r.to(0)); err != nil {
				t.Fatal(err)
			}
			if a := r.wait(1)[0]; a.Outcome != replication.Applied || a.First != replication.EntryID(i+1) {
				t.Fatalf("the append beside %d stuck writers: %+v", i+1, a)
			}
			c.inFlight(int64(min(i+1, 4)) * windowBytes)
			if shed := errors.Is(w.Err(), node.ErrShed); shed != (i >= 4) {
				t.Fatalf("stuck writer %d has ended with %v", i+1, w.Err())
			} else if !shed && c.hasRoom(w) {
				t.Fatal("a stuck writer has room for a group that it would refuse")
			}
		}
		for _, w := range stuck {
			w.Drop()
		}
		c.inFlight(0)
		defer c.stores[1].holdSyncs()()
		fill(t, healthy, 1000, node.AppendOptions{}, newReplies())
		c.inFlight(windowBytes / 2)
	})
}

// A stuck writer whose caller has waited for room must not hold up the other waiting callers after it has ended.
func TestWindowAfterEndOfStuckWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stuck, healthy := withStuckWriters(t, 3)
		for _, w := range stuck[:2] {
			fill(t, w, windowBytes, node.AppendOptions{}, newReplies())
			<-time.After(5 * time.Second)
		}
		if c.hasRoom(stuck[0]) {
			t.Fatal("a stuck writer has room")
		}
		stuck[0].Drop()
		synctest.Wait()
		fill(t, stuck[2], windowBytes, node.AppendOptions{}, newReplies())
		if groups := fill(t, healthy, windowBytes/4, node.AppendOptions{}, newReplies()); groups != 0 {
			t.Fatalf("%d groups have begun in a full window", groups)
		}
		if !c.hasRoom(healthy) {
			t.Error("the writer with a majority gets no room")
		}
	})
}

// The entries that all writers keep for a replica that is away are limited together. The
// replica gets the rest from other members.
func TestKeepIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.kill(1)
		const keep, each = 100_000, 50_000
		c.open(1, node.Limits{KeepBytes: keep})
		var writers []*node.Writer
		for i := range 8 {
			c.host(stream + replication.StreamID(i))
			writers = append(writers, c.claim(1, stream+replication.StreamID(i), replication.ClaimWait))
		}
		back := c.nodes[3]
		c.net.cut(3)
		for range each / 1000 {
			for _, w := range writers {
				r := newReplies()
				if err := w.Append([][]byte{make([]byte, 1000)}, node.AppendOptions{}, r.to(0)); err != nil {
					t.Fatal(err)
				}
				inOrder(t, r.wait(1), 0, replication.Applied)
				synctest.Wait()
				if kept := c.nodes[1].Held().Kept; kept > keep+keep/2 { // there are two shards
					t.Fatalf("%d bytes are kept", kept)
				}
			}
		}
		if kept := c.nodes[1].Held().Kept; kept < keep/4 {
			t.Fatalf("only %d bytes are kept", kept)
		}
		c.net.connect(3, back)
		for i, w := range writers {
			c.followOn(3, stream+replication.StreamID(i), w.Status().Commit)
		}
		synctest.Wait()
		time.Sleep(10 * time.Second) // fake time, for the answer to a heartbeat
		synctest.Wait()
		if kept := c.nodes[1].Held().Kept; kept != 0 {
			t.Fatalf("%d bytes are kept for replicas that have all", kept)
		}
	})
}

// A bulk writer must yield only to a small append that meets a slow disk, and must get its window back afterwards.
func TestBulkWriterYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, writers, release := newWindow(t, 2)
		release()
		appendSmall := func() {
			if err := writers[1].Append([][]byte{{1}}, node.AppendOptions{}, func(replication.Reply) {}); err != nil {
				t.Fatal(err)
			}
		}
		withSync := func(takes time.Duration, appends func()) {
			release := c.stores[1].holdSyncs()
			appends()
			time.Sleep(takes)
			release()
			synctest.Wait()
		}
		round := func(sync time.Duration, small bool) (groups int) {
			withSync(time.Millisecond, appendSmall) // the usual time
			withSync(sync, appendSmall)
			withSync(0, func() {
				groups = fill(t, writers[0], 16<<10, node.AppendOptions{}, new(replies))
				if small {
					appendSmall()
				}
			})
			return groups
		}
		whole := round(time.Millisecond, false)
		for _, phase := range []struct {
			sync          time.Duration
			small, yields bool
		}{{time.Millisecond, true, false}, {50 * time.Millisecond, true, true}, {50 * time.Millisecond, false, false}} {
			var groups int
			for range 40 {
				groups = round(phase.sync, phase.small)
			}
			if groups == 0 || (groups < whole/4) != phase.yields {
				t.Errorf("%+v: %d of %d groups in flight", phase, groups, whole)
			}
		}
	})
}
