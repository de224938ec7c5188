package engine_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// Trimmed entries are gone on every node. A read of them fails instead of returning fewer.
func TestTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 4, 0, 1, 2)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 100)
		trim := func(node int, first replication.EntryID) (replication.EntryID, error) {
			return f.Nodes[node].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: first})
		}
		_, err := trim(1, 102)
		wantKind(t, err, engine.KindInvalid)
		for _, node := range []int{1, 0, 3} { // the first trim has done it for the second and third
			if first, err := trim(node, 41); err != nil || first != 41 {
				t.Fatalf("trimmed to %d, %v", first, err)
			}
		}
		for node := range f.Nodes {
			waitFirst(f, node, 41)
			f.read(node, engine.ReadRequest{}, 41, 100)
			f.read(node, engine.ReadRequest{Descending: true}, 41, 100)
			_, err := f.tryRead(node, engine.ReadRequest{From: 1, To: 50}, 1, 50)
			if e := wantKind(t, err, engine.KindTrimmed); e.First != 41 {
				t.Fatalf("%+v", e)
			}
		}
		if first, err := trim(0, 101); err != nil || first != 101 {
			t.Fatalf("trimmed to %d, %v", first, err)
		}
		f.mustAppend(c, 1)
		waitFirst(f, 0, 101)
		f.read(0, engine.ReadRequest{}, 101, 101)
	})
}

// Once a trim has returned, no read on the same node may find the trimmed entries, even if the replica here is
// the last to drop them.
//
// It runs outside a bubble, where replicas fall behind each other by chance.
func TestReadAfterTrim_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newFixture(t, 4, 0, 1, 2)
	f.mustAppend(f.claim(0, engine.Wait, long), 400)
	for first := replication.EntryID(2); first <= 400; first++ {
		n := f.Nodes[int(first)%len(f.Nodes)].Engine
		if _, err := n.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: first}); err != nil {
			t.Fatal(err)
		}
		if b, err := n.Bounds(f.ctx, stream, f.config); err != nil || b.First != first {
			t.Fatalf("after a trim to %d the first entry is %d, %v", first, b.First, err)
		}
	}
}

// A replica that was down during a trim must be trimmed later, though the node has heard from the others that the
// entries are gone.
func TestTrimMissed(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		f.mustAppend(c, 100)
		if err := c.Release(f.ctx); err != nil {
			t.Fatal(err)
		}
		f.Nodes[2].Stop()
		trim := engine.TrimRequest{Stream: stream, Config: f.config, First: 50}
		if _, err := f.Nodes[0].Engine.Trim(f.ctx, trim); err != nil {
			t.Fatal(err)
		}
		f.Nodes[2].Start()
		waitFirst(f, 2, 50)
		if _, err := f.Nodes[2].Engine.Trim(f.ctx, trim); err != nil {
			t.Fatal(err)
		}
		f.until("the replica is trimmed", func() bool {
			here, err := f.Nodes[2].Engine.Readable(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config, Local: true})
			if err != nil {
				t.Fatal(err)
			}
			return here.First == 50
		})
	})
}

// failedTrim returns three members with 100 entries, and a fourth node. Only the first member has followed a trim to 50.
// Trims between nodes are lost, and so is what the replicas tell each other.
func failedTrim(t *testing.T) (*fixture, engine.TrimRequest) {
	f := newFixture(t, 4, 0, 1, 2)
	c := f.claim(0, engine.Wait, long)
	f.mustAppend(c, 100)
	if err := c.Release(f.ctx); err != nil {
		t.Fatal(err)
	}
	for node := range f.Nodes {
		f.wantFirst(node, 1)
	}
	time.Sleep(2 * time.Second) // the replicas store the commit
	f.Lose(func(e replication.Envelope) bool {
		_, trims := e.Msg.(replication.Trim)
		return e.From != e.To && (trims || e.Claim.IsZero())
	})
	req := engine.TrimRequest{Stream: stream, Config: f.config, First: 50}
	_, err := f.Nodes[0].Engine.Trim(f.ctx, req)
	wantKind(t, err, engine.KindUnknown)
	return f, req
}

// wantFirst checks where a Fresh read begins.
func (f *fixture) wantFirst(node int, first replication.EntryID) {
	f.t.Helper()
	end, err := f.Nodes[node].Engine.Ends.Find(f.ctx, engine.Fresh, engine.Target{Stream: stream, Config: f.config})
	if err != nil || end.First != first {
		f.t.Fatalf("a read on n%d begins with entry %d, not %d: %v", node+1, end.First, first, err)
	}
}

// A trim without a majority must leave nothing on its own replica that could spread when the others have long been back.
func TestTrimAsksFirst(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(0, engine.Wait, long), 100)
		time.Sleep(2 * time.Second) // the replicas store the commit
		f.Lose(func(e replication.Envelope) bool { return e.From != e.To })
		_, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: 50})
		wantKind(t, err, engine.KindNoQuorum)
		f.Lose(func(replication.Envelope) bool { return false })
		time.Sleep(time.Minute)
		for node := range f.Nodes {
			f.wantFirst(node, 1)
		}
	})
}

// A trim that only one replica has must not succeed when it is repeated, and no read may show it.
func TestTrimOfMinority(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, req := failedTrim(t)
		_, err := f.Nodes[0].Engine.Trim(f.ctx, req)
		wantKind(t, err, engine.KindUnknown)
		_, err = f.Nodes[0].Engine.Ends.Find(f.ctx, engine.Fresh, engine.Target{Stream: stream, Config: f.config})
		wantKind(t, err, engine.KindNoQuorum)
	})
}

// Entries that a read has shown as trimmed must not return when the only replica fails that had the trim.
func TestReadCompletesTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, _ := failedTrim(t)
		f.Lose(func(e replication.Envelope) bool { return e.From != e.To && e.Claim.IsZero() })
		f.wantFirst(0, 50)
		f.Nodes[0].Stop()
		f.wantFirst(1, 50)
		f.wantFirst(2, 50)
	})
}

// The readers of one node must share the question about a trim. A replica would drop most of their requests.
func TestReadersShareQuestionAboutTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		f.mustAppend(f.claim(0, engine.Wait, long), 100)
		if _, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: 50}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // all replicas follow
		var questions sync.Map
		var answering atomic.Bool
		f.Lose(func(e replication.Envelope) bool {
			if _, trims := e.Msg.(replication.Trim); trims {
				questions.Store(e.Claim, true)
				return !answering.Load()
			}
			return false
		})
		var readers sync.WaitGroup
		for range 40 {
			readers.Go(func() {
				end, err := f.Nodes[1].Engine.Ends.Find(f.ctx, engine.Fresh, engine.Target{Stream: stream, Config: f.config})
				if err != nil || end.First != 50 {
					t.Errorf("a read begins with entry %d: %v", end.First, err)
				}
			})
		}
		time.Sleep(100 * time.Millisecond) // all readers need the answer
		answering.Store(true)
		readers.Wait()
		asked := 0
		for range questions.Range {
			asked++
		}
		if asked != 1 {
			t.Errorf("%d questions", asked)
		}
	})
}

// A node that has heard of a failed trim must show the same entries as the others once the trimmed replica is gone.
func TestReadForgetsFailedTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, _ := failedTrim(t)
		f.Nodes[1].Stop()
		if _, err := f.Nodes[3].Engine.ReadPoint(f.ctx, stream, f.config); err != nil {
			t.Fatal(err)
		}
		if known, _ := f.Nodes[3].Engine.Known(stream); known.First != 50 {
			t.Fatalf("the node has not heard of the trim: %+v", known)
		}
		f.Nodes[0].Stop()
		f.Nodes[1].Start()
		f.Lose(func(replication.Envelope) bool { return false })
		time.Sleep(5 * time.Second)
		f.wantFirst(3, 1)
		f.read(3, engine.ReadRequest{}, 1, 100)
	})
}

// unreadable is a damaged store in which the replica's own reads fail too.
type unreadable struct{ damaged }

func (u unreadable) Read(r replication.Read) replication.ReadDone {
	done := u.Storage.Read(r)
	if slices.ContainsFunc(done.Entries, func(e replication.Entry) bool { return u.bad[e.ID] }) {
		done.Entries, done.Err = nil, node.ErrDamaged
	}
	return done
}

// A trim whose last entry is damaged on the only replica must name that entry, hide nothing, and block no other trim.
func TestTrimBehindDamage(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.mustAppend(f.brief(0), 100)
		f.Nodes[0].Wrap = func(s node.Storage) node.Storage {
			return unreadable{damaged{s, map[replication.EntryID]bool{70: true}}}
		}
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		f.mustAppend(f.claim(0, engine.Wait, long), 1)
		trim := func(first replication.EntryID) error {
			_, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: first})
			return err
		}
		if e := wantKind(t, trim(71), engine.KindCorrupt); e.Entry != 70 {
			t.Fatalf("%+v", e)
		}
		f.wantFirst(0, 1)
		for _, first := range []replication.EntryID{10, 72} {
			if err := trim(first); err != nil {
				t.Fatal(err)
			}
			f.wantFirst(0, first)
		}
	})
}

func waitFirst(f *fixture, node int, first replication.EntryID) {
	f.t.Helper()
	f.until(fmt.Sprintf("n%d begins at entry %d", node+1, first), func() bool {
		b, err := f.Nodes[node].Engine.Bounds(f.ctx, stream, f.config)
		if err != nil {
			f.t.Fatal(err)
		}
		return b.First >= first
	})
}

// A reader must not silently skip entries that are erased before it reaches them.
func TestTrimOvertakesReader(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		c := f.claim(0, engine.Wait, long)
		const entries = 6000 // several pages
		f.mustAppendGroups(c, entries)
		s, err := f.Nodes[0].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if !s.Next(f.ctx) || s.Entry().ID != 1 {
			t.Fatal(s.Err())
		}
		if _, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: entries - 99}); err != nil {
			t.Fatal(err)
		}
		waitFirst(f, 0, entries-99)
		time.Sleep(enginetest.Grace)
		last := replication.EntryID(1)
		for s.Next(f.ctx) {
			last++
			if s.Entry().ID != last {
				t.Fatalf("entry %d after %d", s.Entry().ID, last-1)
			}
		}
		wantKind(t, s.Err(), engine.KindTrimmed)
	})
}

// withheld is a transport that loses the appends to one member.
type withheld struct {
	node.Transport
	from *atomic.Uint64 // that member; 0: none
}

func (w withheld) Send(envelopes []replication.Envelope) {
	w.Transport.Send(slices.DeleteFunc(slices.Clone(envelopes), func(e replication.Envelope) bool {
		_, entries := e.Msg.(replication.Append)
		return entries && e.To == replication.NodeID(w.from.Load())
	}))
}

// TestTrimBeforeNews: a trim of some or all entries that a replica knows reaches it before the later entries do. No
// read may show the trim without those.
func TestTrimBeforeNews(t *testing.T) {
	for _, first := range []replication.EntryID{6, 11} {
		t.Run(fmt.Sprint(first), func(t *testing.T) { enginetest.Run(t, func(t *testing.T) { testTrimBeforeNews(t, first) }) })
	}
}

func testTrimBeforeNews(t *testing.T, first replication.EntryID) {
	f := newFixture(t, 3)
	var from atomic.Uint64
	f.Nodes[0].Tune = func(c *engine.Config) { c.Transport = withheld{c.Transport, &from} }
	f.Nodes[0].Stop()
	f.Nodes[0].Start()
	c := f.claim(0, engine.Wait, long)
	f.mustAppend(c, 10)
	f.read(2, engine.ReadRequest{}, 1, 10)
	from.Store(uint64(f.Nodes[2].Peer.ID))
	f.mustAppend(c, 2)
	if _, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: first}); err != nil {
		t.Fatal(err)
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for known := (engine.Bounds{}); known.First < first && f.ctx.Err() == nil; {
		<-tick.C
		known, _ = f.Nodes[2].Engine.Known(stream)
	}
	if n, err := f.tryRead(2, engine.ReadRequest{}, first, 12); n != int(13-first) || err != nil {
		t.Errorf("read %d entries, %v", n, err)
	}
}

// The only member refuses at once to tell what was trimmed. Asking it must take pauses, or simulated time stands still.
func TestBeforeOfDeletedStream(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		e := f.Nodes[0].Engine
		if err := e.Replicas.Delete(stream); err != nil {
			t.Fatal(err)
		}
		if _, err := e.Tiers.Before(f.ctx, stream, f.config, 5); engine.KindOf(err) != engine.KindNoQuorum {
			t.Errorf("got %v", err)
		}
	})
}
