package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/tenure"
	"github.com/walle-log/walle/tools/longtest"
)

// On slow nodes a healthy leader must stay, a hung one must go, and a free stream must get a leader.
func TestLeaders_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := uint64(1); seed <= 40 && !t.Failed(); seed++ {
		r := Run(Options{Seed: seed, Leaders: true}, func(f func()) { synctest.Test(t, func(*testing.T) { f() }) })
		if r.Failure != nil {
			t.Errorf("go test ./server/sim -run TestSeeds -args -leaders -seeds %d: %v", seed, r.Failure)
		}
	}
}

var fiveQuickNodes = weights{hosts: 5, sync: time.Millisecond, delay: time.Millisecond, inOrder: true}

// lead returns a claim of "s" with renew = 'client', and its session.
func (s *scene) lead(n int) (*engine.Claim, *session) {
	s.Helper()
	writer := s.on(n)
	writer.options.Quiet = true
	c, _, err := writer.claim(s.Context(), "s", engine.Wait)
	s.must(err)
	return c, writer
}

// renewInTime fails if a renewal returns after the end of the lease.
func (s *scene) renewInTime(c *engine.Claim) {
	s.Helper()
	end := time.Now().Add(c.Valid())
	s.must(c.Renew(s.withTimeout()))
	if late := time.Since(end); late > 0 {
		s.Fatalf("the lease is renewed %v after its end", late)
	}
}

// A RENEW whose messages are lost must return once the links are back.
func TestRenewalIsRepeated(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		s.create(10*time.Second, 1, 2, 3)
		c, _ := s.lead(1)
		s.elapse(time.Second)
		time.AfterFunc(1500*time.Millisecond, cutOff(s.host(1)))
		s.renewInTime(c)
	})
}

// A leader that only renews must keep its lease when the new members of a move stop answering.
func TestMoveIsRevertedForRenewal(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		s.create(5*time.Second, 1, 2, 3)
		c, writer := s.lead(1)
		s.append(writer)
		s.world.net.mute(replication.Fetch{})
		s.move(1, 4, 5)
		s.elapse(time.Second)
		s.renewInTime(c)
		if s.stream().Config.Old == nil {
			s.Fatal("the move has ended too early")
		}
		defer cutOff(s.host(4))()
		defer cutOff(s.host(5))()
		s.elapse(time.Second / 2)
		s.renewInTime(c)
	})
}

// While the disks of other nodes than the planner's are slow, a new node must get no replicas, and leaders must stay.
// Afterwards it must get its share.
func TestBalanceWaitsForSlowNodes(t *testing.T) {
	stageScene(t, weights{hosts: 3, joining: 1, sync: time.Millisecond, delay: time.Millisecond, inOrder: true}, func(s *scene) {
		var claims []*engine.Claim
		for i := range 8 {
			create, writer := state.CreateRequest{Name: fmt.Sprint("s", i), Options: state.Options{Lease: time.Minute}}, s.on(1)
			writer.options.Lease = time.Second
			_, _, err := writer.catalog.Statements.CreateStream(s.Context(), create)
			s.must(err)
			c, _, err := writer.claim(s.Context(), create.Name, engine.Wait)
			s.must(err)
			claims = append(claims, c)
		}
		_, others := s.catalogRoles()
		slowDown := func(factor float64) {
			for _, h := range s.hosts(others...) {
				h.mu.Lock()
				h.slow = factor
				h.mu.Unlock()
			}
		}
		hasReplicas := func() bool { return s.world.newest().Replicas(s.host(4).self.ID) > 0 }
		slowDown(1000)
		s.join(4)
		for range 400 {
			s.elapse(100 * time.Millisecond)
			lapsed := slices.ContainsFunc(claims, func(c *engine.Claim) bool { return c.Valid() <= 0 })
			if lapsed || hasReplicas() {
				s.Fatalf("on slow nodes, a lease has lapsed: %t; the new node has replicas: %t", lapsed, hasReplicas())
			}
		}
		slowDown(0)
		s.elapse(time.Minute)
		s.await("the new node has replicas", hasReplicas)
	})
}

// A move that no statement has asked for must give way to ALTER STREAM. One that a statement has asked for must not.
func TestBalanceGivesWay(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		d := s.create(time.Second, 1, 2, 3)
		s.append(s.claim(1))
		s.world.net.mute(replication.Fetch{})
		balance := &state.StreamMoved{ID: d.ID, From: d.Config.Number, Old: d.Config.Members,
			Members: []replication.NodeID{nodeID(0), nodeID(1), nodeID(3)}}
		_, err := s.on(1).catalog.Propose(s.Context(), "alter", balance)
		s.must(err)
		s.move(1, 2, 5)
		_, err = s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Place: &state.Placement{Replicas: 5}})
		if engine.KindOf(err) != engine.KindMoving {
			s.Errorf("a second ALTER STREAM gets %v", err)
		}
		s.world.net.mute()
		s.await("the stream has the members of the statement", func() bool {
			return slices.Equal(s.stream().Config.Nodes(), []replication.NodeID{nodeID(0), nodeID(1), nodeID(4)})
		})
	})
}

// The catalog must work when round trips outlast its usual lease, and fail over quickly again once they no longer do.
func TestCatalogKeepsPace(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		defer s.world.stop()
		s.world.slowDown(tenure.Slowness{Sync: time.Millisecond, Delay: time.Second})
		s.create(time.Second, 1, 2, 3)
		s.world.slowness.Store(nil)
		s.elapse(20 * time.Second)
		s.move(1, 2, 4)
		w, _ := s.on(1).engine.Status.CurrentWriter(s.Context(), replication.SystemStream, s.world.newest().System())
		if w.Lease != time.Second {
			s.Errorf("the catalog's lease is %v", w.Lease)
		}
	})
}

// A member must tell that it waits for a lease only because of its restart, until a writer renews that lease.
func TestRestartWait(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		d := s.create(10*time.Second, 1, 2, 3)
		c, _ := s.lead(1)
		s.elapse(time.Minute)
		s.crash(2)
		s.start(2)
		s.elapse(time.Second)
		nodes, left := s.on(4).engine.Status.RestartWaits(s.Context(), d.ID, d.Config.Members)
		if !slices.Equal(nodes, []replication.NodeID{nodeID(1)}) || left.Round(time.Second) != 9*time.Second {
			s.Errorf("%v wait for %v", nodes, left)
		}
		s.must(c.Renew(s.Context()))
		s.elapse(time.Second)
		if nodes, _ := s.on(4).engine.Status.RestartWaits(s.Context(), d.ID, d.Config.Members); nodes != nil {
			s.Errorf("after a renewal, %v still blame their restart", nodes)
		}
	})
}

// Each way to lose a claim must be told from the others.
func TestEndings(t *testing.T) {
	for want, end := range map[engine.Ending]func(*scene, *engine.Claim){
		engine.EndedHere:      func(_ *scene, c *engine.Claim) { c.Drop() },
		engine.EndedUnrenewed: func(s *scene, _ *engine.Claim) { s.claim(2) },
		engine.EndedByForce: func(s *scene, _ *engine.Claim) {
			_, _, err := s.on(2).claim(s.Context(), "s", engine.Force)
			s.must(err)
		},
		engine.EndedUnanswered: func(s *scene, c *engine.Claim) {
			defer cutOff(s.host(1))()
			c.StartRenewal()
			s.claim(2)
			c.Drop()
		},
	} {
		stageScene(t, fiveQuickNodes, func(s *scene) {
			s.create(5*time.Second, 1, 2, 3)
			c, _ := s.lead(1)
			s.elapse(time.Second)
			end(s, c)
			<-c.Lost()
			if got := c.Ending(); got != want {
				s.Errorf("the ending is %d, want %d", got, want)
			}
		})
	}
}

// A claim that is won too late for its statement must leave no lease.
func TestAbandonedClaimIsReleased(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		s.create(time.Minute, 1, 2, 3)
		c, _ := s.lead(1)
		timedOut, cancel := context.WithCancel(s.Context())
		cancel()
		c.Abandon(timedOut)
		s.elapse(time.Second)
		_, _, err := s.on(2).claim(s.Context(), "s", engine.NoWait)
		s.must(err)
	})
}

// A claim whose lease lapses within a round trip can never serve. It must fail, and not keep others from the stream.
func TestLeaseShorterThanTrip(t *testing.T) {
	stageScene(t, fiveQuickNodes, func(s *scene) {
		defer s.world.stop()
		s.create(300*time.Millisecond, 1, 2, 3)
		s.world.slowDown(tenure.Slowness{Sync: time.Millisecond, Delay: 300 * time.Millisecond})
		s.elapse(5 * time.Second)
		if _, _, err := s.on(1).claim(s.withTimeout(), "s", engine.Wait); engine.KindOf(err) != engine.KindNoQuorum {
			s.Errorf("the claim ends with %v", err)
		}
	})
}

// Candidates that begin together, and have the same short timeout, must not collide for ever.
func TestCandidatesInStep(t *testing.T) {
	for range 20 { // chance alone can put them out of step
		t.Run("", candidatesInStep)
	}
}

func candidatesInStep(t *testing.T) {
	with := fiveQuickNodes
	with.trip = func(int, int) time.Duration { return 180 * time.Millisecond }
	stageScene(t, with, func(s *scene) {
		s.create(time.Minute, 1, 2, 3)
		s.elapse(time.Second)
		ctx, elected := context.WithCancel(s.withTimeout())
		defer elected()
		var candidates sync.WaitGroup
		for n := 1; n <= 3; n++ {
			candidates.Go(func() {
				for session := s.on(n); ctx.Err() == nil; {
					limited, cancel := session.engine.Patience.WithLockTimeout(ctx, 600*time.Millisecond, errLockTimeout)
					if _, _, err := session.claim(limited, "s", engine.Wait); err == nil {
						elected()
					}
					cancel()
				}
			})
		}
		candidates.Wait()
		if ctx.Err() != context.Canceled {
			s.Error("no candidate wins")
		}
	})
}

// A claim takes several round trips. Its lock_timeout must not end it between them, also on links that are too quick
// to count as slow: the next try would fare no better.
func TestClaimOutlastsLockTimeout(t *testing.T) {
	const trip = 180 * time.Millisecond
	with := fiveQuickNodes
	with.trip = func(int, int) time.Duration { return trip }
	stageScene(t, with, func(s *scene) {
		s.create(time.Minute, 1, 2, 3)
		s.elapse(time.Second)
		session := s.on(4)
		limited, cancel := session.engine.Patience.WithLockTimeout(s.Context(), 250*time.Millisecond, errLockTimeout)
		defer cancel()
		_, _, err := session.claim(limited, "s", engine.Wait)
		s.must(err)
		s.elapse(6 * trip) // in which the claim of a consumer reads its position
		s.must(context.Cause(limited))
	})
}
