package sim

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// sever breaks the link between two nodes in both directions.
func (s *sharing) sever(a, b int) (mend func()) {
	net := s.nodes[0].process.host.world.net
	net.cut(a, b, 1)
	net.cut(b, a, 1)
	return func() { net.clear(a, b); net.clear(b, a) }
}

// keepDoing calls work again and again in the background, until stop is called.
func (s *sharing) keepDoing(work func()) (stop func()) {
	var working sync.WaitGroup
	stopped := make(chan struct{})
	working.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(roundTrip):
				work()
			}
		}
	})
	return func() { close(stopped); working.Wait() }
}

// keepAppending keeps a node busy with appends, none of which may fail.
func (s *sharing) keepAppending(node int) (stop func()) {
	return s.keepDoing(func() {
		if r := s.append(node, s.next(node)); r.Err != nil {
			s.Errorf("an append on n%d: %v", node+1, r.Err)
		}
	})
}

// A node that reaches a majority must append, and read what it has appended, although it cannot reach the sequencer.
func TestDetourAroundBrokenLink(t *testing.T) {
	for name, broken := range map[string]struct {
		sender int
		links  [][2]int
	}{
		"a member":            {2, [][2]int{{0, 2}}},
		"no member":           {3, [][2]int{{0, 3}}},
		"the first hop fails": {3, [][2]int{{0, 3}, {0, 1}}},
	} {
		for _, age := range []time.Duration{0, silentFor} {
			t.Run(fmt.Sprint(name, " after ", age), func(t *testing.T) {
				withShared(t, 2*time.Millisecond, func(s *sharing) {
					s.elapse(roundTrip) // all nodes hear of the stream
					defer s.keepAppending(0)()
					for _, link := range broken.links {
						defer s.sever(link[0], link[1])()
					}
					s.elapse(age)
					began := time.Now()
					appended := s.must(s.append(broken.sender, s.next(0)))
					s.Logf("the first append takes %v", time.Since(began))
					b, err := s.nodes[broken.sender].engine.Bounds(s.Context(), s.desc.ID, s.desc.Config)
					if err != nil || b.Commit < appended.Last {
						s.Errorf("after entry %d, reads end at %d: %v", appended.Last, b.Commit, err)
					}
					if !s.nodes[0].engine.HasClaim(s.desc.ID) {
						s.Error("the sequencer has moved")
					}
				})
			})
		}
	}
}

// A busy pipe must leave its detour when the link is back, without failing or repeating an append.
func TestDetourEndsWhenLinkIsBack(t *testing.T) {
	withShared(t, roundTrip, func(s *sharing) {
		defer s.keepAppending(0)()
		takes := func(want time.Duration) {
			s.Helper()
			began := time.Now()
			s.must(s.append(3, s.next(0)))
			if trips := time.Since(began).Round(roundTrip) / roundTrip; trips != want {
				s.Errorf("an append takes %d round trips, want %d", trips, want)
			}
		}
		mend := s.sever(0, 3)
		s.must(s.append(3, s.next(0)))
		takes(3)
		mend()
		var results []<-chan sequencer.Result
		session := s.nodes[3].process.shared().NewSession()
		stop := s.keepDoing(func() { results = append(results, s.start(session, s.next(3))) })
		s.elapse(7 * time.Second)
		takes(2)
		stop()
		for i, result := range results {
			if version := s.must(<-result).Versions[0]; version != int64(i+1) {
				s.Fatalf("append %d has got version %d", i+1, version)
			}
		}
	})
}

// A detour must count as a pipe of its sender (S2). As one of the member in between, it would replace that member's own.
// That fails no append, since they are sent again, but it delays them.
func TestDetourBelongsToItsSender(t *testing.T) {
	withShared(t, roundTrip, func(s *sharing) {
		defer s.keepAppending(0)()
		s.must(s.append(1, s.next(1)))
		defer s.keepDoing(func() {
			began := time.Now()
			r := s.append(1, s.next(1))
			if trips := time.Since(began).Round(roundTrip) / roundTrip; r.Err != nil || trips != 2 {
				s.Errorf("an append on n2 takes %d round trips, want 2: %v", trips, r.Err)
			}
		})()
		s.must(s.append(2, s.next(0)))
		defer s.sever(0, 2)()
		if r := s.append(2, s.next(0)); engine.KindOf(r.Err) != engine.KindUnknown {
			s.Errorf("the append in the broken pipe: %v", r.Err)
		}
		for range 10 {
			s.must(s.append(2, s.next(0)))
		}
	})
}

// A worker must get its entries although its node cannot reach the dispatcher.
func TestDetourToDispatcher(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(2, 2)
		held := c.receive(0, time.Second)
		defer c.keepDoing(func() { c.settle(0, dispatch.Settlement{Verb: dispatch.Renew, Receipts: held}) })()
		defer c.sever(0, 2)()
		c.elapse(silentFor)
		receipts := c.receive(2, time.Second)
		if len(receipts) != 1 {
			c.Fatalf("the worker has received %d entries", len(receipts))
		}
		c.settle(2, dispatch.Settlement{Verb: dispatch.Ack, Receipts: receipts})
	})
}
