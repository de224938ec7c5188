package node_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/gather"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// While many sessions append, a new append waits for the latest, but only briefly if that is stored nowhere. The
// node has not measured a batch yet, so it has no patience to wait for a commit.
func TestPacing(t *testing.T) {
	type release = map[replication.NodeID]func()
	for _, tc := range []struct {
		name     string
		inFlight int
		shared   bool
		then     func(w *node.Writer, syncs release)
		waits    bool
	}{
		{"few in flight", 3, true, func(*node.Writer, release) {}, false},
		{"one session's pipeline", 20, false, func(*node.Writer, release) {}, false},
		{"many in flight", 20, true, func(*node.Writer, release) {}, true},
		{"a minority syncs", 20, true, func(_ *node.Writer, syncs release) { syncs[2]() }, true},
		{"this node syncs", 20, true, func(_ *node.Writer, syncs release) { syncs[1]() }, false},
		{"the others sync", 20, true, func(_ *node.Writer, syncs release) { syncs[2](); syncs[3]() }, false},
		{"time passes", 20, true, func(*node.Writer, release) { <-time.After(11 * time.Millisecond) }, false},
		{"another command", 20, true, func(w *node.Writer, _ release) { w.Renew() }, false},
		{"a large append", 20, true, func(w *node.Writer, _ release) { appendBytes(w, 1<<20) }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.host(7)
				w, err := c.nodes[1].Claim(t.Context(), node.ClaimRequest{
					Stream: 7, Config: c.config, Lease: 10 * time.Second, Shared: tc.shared,
				})
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				syncs := release{}
				for id, store := range c.stores {
					syncs[id] = sync.OnceFunc(store.holdSyncs())
					defer syncs[id]()
				}
				for range tc.inFlight {
					appendBytes(w, 1)
				}
				w.Renew() // so that all of them start
				synctest.Wait()
				next := w.Status().Next

				appendBytes(w, 1)
				synctest.Wait()
				tc.then(w, syncs)
				synctest.Wait()
				if waits := w.Status().Next == next; waits != tc.waits || int(next) != tc.inFlight+1 {
					t.Errorf("append %d waits: %v, want %v", next, waits, tc.waits)
				}
			})
		})
	}
}

const syncTime = time.Millisecond

// loops describes sessions that each append, wait for the answer, pause, and append again.
type loops struct {
	sessions int
	table    bool          // they share one writer
	pause    time.Duration // of the first session; each further one pauses for a microsecond more
	stagger  time.Duration // between their first appends
	delay    time.Duration // of the network, in each direction
	leaves   bool          // the first session stops halfway
	lag      time.Duration // added to the pause of the first session
}

// run returns the latencies of each session's 60 appends.
func (l loops) run(t *testing.T) [][]time.Duration {
	c := newCluster(t, 3)
	writers := c.claimInOneShard(l.sessions)
	if l.table {
		c.host(6)
		w, err := c.nodes[1].Claim(t.Context(), node.ClaimRequest{Stream: 6, Config: c.config, Lease: time.Minute, Shared: true})
		if err != nil {
			t.Fatal(err)
		}
		writers = slices.Repeat([]*node.Writer{w}, l.sessions)
	}
	synctest.Wait()
	c.slowDown(l.delay)
	latencies := make([][]time.Duration, l.sessions)
	var running sync.WaitGroup
	for i, w := range writers {
		running.Go(func() {
			pause, done := l.pause+time.Duration(i)*time.Microsecond, make(chan replication.Reply, 1)
			if i == 0 {
				pause += l.lag
			}
			time.Sleep(time.Duration(i) * l.stagger)
			for n := 0; n < 60 && (n < 30 || i > 0 || !l.leaves); n++ {
				began := time.Now()
				err := w.Append([][]byte{{1}}, node.AppendOptions{Pause: gather.Pause(pause)}, func(r replication.Reply) { done <- r })
				if err != nil || (<-done).Outcome != replication.Applied {
					t.Errorf("append %d of session %d has failed: %v", n, i, err)
					return
				}
				latencies[i] = append(latencies[i], time.Since(began))
				time.Sleep(pause)
			}
		})
	}
	running.Wait()
	return latencies
}

// slowDown makes each sync take syncTime, and delays the network.
func (c *cluster) slowDown(delay time.Duration) {
	for _, m := range c.stores {
		m.mu.Lock()
		m.syncTime = syncTime
		m.mu.Unlock()
	}
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.delay = delay
}

// Eager sessions must come to share one sync, and each must wait only until the slowest has returned.
func TestGathering(t *testing.T) {
	const pause, stagger = 100 * time.Microsecond, 330 * time.Microsecond
	for name, l := range map[string]loops{
		"a few streams":    {sessions: 4, pause: pause, stagger: stagger},
		"many streams":     {sessions: 20, pause: pause, stagger: stagger},
		"a table":          {sessions: 8, pause: pause, stagger: stagger, table: true},
		"a session leaves": {sessions: 8, pause: pause, stagger: stagger, leaves: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for i, latencies := range l.run(t) {
					want, late := syncTime+time.Duration(l.sessions-1-i)*time.Microsecond, 0
					for _, took := range latencies[20:min(len(latencies), 50)] {
						if took != want {
							late++
						}
					}
					// The others wait in vain for a session that has left, but only once.
					if late > 1 || late == 1 && !l.leaves || slices.Max(latencies[20:]) > 4*syncTime {
						t.Errorf("the appends of session %d took %v, want %v", i, latencies[20:], want)
					}
				}
			})
		})
	}
}

// A session that is barely eager may cost the others about one sync, as it would without gathering.
func TestSlowSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loops{sessions: 8, pause: 100 * time.Microsecond, lag: 1800 * time.Microsecond}
		for i, latencies := range l.run(t)[1:] {
			if worst := slices.Max(latencies[30:]); worst > 2*syncTime+syncTime/2 {
				t.Errorf("an append of session %d took %v", i+1, worst)
			}
		}
	})
}

// The answers to a renewal must not wait for eager sessions that do not return.
func TestRenewalEndsGathering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		writers := c.claimInOneShard(5)
		c.slowDown(syncTime / 20)
		lone, crowd := writers[0], writers[1:]
		// The first append shows how long a batch takes. Its callback runs within a round, so the crowd is one batch.
		answers := newReplies()
		_ = lone.Append([][]byte{{1}}, node.AppendOptions{}, func(replication.Reply) {
			for i, w := range crowd {
				_ = w.Append([][]byte{{1}}, node.AppendOptions{Pause: gather.Pause(syncTime)}, answers.to(i))
			}
		})
		answers.wait(len(crowd))
		synctest.Wait()
		before := lone.Status().ValidUntil
		lone.Renew()
		time.Sleep(syncTime / 4)
		if lone.Status().ValidUntil == before {
			t.Error("the lease is not renewed after a round trip")
		}
	})
}

// No append may wait for others if the sessions pause for long, or if several batches fit on the way to the majority.
func TestNoGathering(t *testing.T) {
	for name, l := range map[string]loops{
		"a lone session": {sessions: 1, pause: 100 * time.Microsecond},
		"long pauses":    {sessions: 8, pause: 19 * time.Millisecond, stagger: 2 * time.Millisecond},
		"a far majority": {sessions: 8, pause: 100 * time.Microsecond, stagger: 2500 * time.Microsecond, delay: 10 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for i, latencies := range l.run(t) {
					if want := syncTime + 2*l.delay; slices.Max(latencies) != want {
						t.Errorf("the appends of session %d took %v, want %v", i, latencies, want)
					}
				}
			})
		})
	}
}

// A crowd that is not eager must wait for the commit of the latest batch, but not for its sessions, and not for a majority
// that has stopped answering.
func TestCrowdAwaitsCommit(t *testing.T) {
	for _, tc := range []struct {
		name  string
		hangs bool
		wait  time.Duration
	}{
		{"the majority answers", false, syncTime + syncTime/2},
		{"the majority hangs", true, syncTime + 3*syncTime},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				writers := c.claimInOneShard(13)
				c.slowDown(syncTime / 4)
				lone, crowd := writers[0], writers[1:]
				// The first append shows how long a batch takes. Its callback runs within a round, so the crowd is one batch.
				answered := make(chan struct{})
				_ = lone.Append([][]byte{{1}}, node.AppendOptions{}, func(replication.Reply) {
					c.net.lose(func() bool { return tc.hangs })
					for _, w := range crowd {
						_ = w.Append([][]byte{{1}}, node.AppendOptions{Pause: gather.Pause(time.Second)}, func(replication.Reply) {})
					}
					close(answered)
				})
				<-answered
				synctest.Wait()
				began, next := time.Now(), lone.Status().Next
				appendBytes(lone, 1)
				for synctest.Wait(); lone.Status().Next == next; synctest.Wait() {
					time.Sleep(syncTime / 4)
				}
				if waited := time.Since(began); waited != tc.wait {
					t.Errorf("the append has waited for %v, want %v", waited, tc.wait)
				}
			})
		})
	}
}

// claimInOneShard claims n new streams on node 1, after it has opened all nodes again with a single shard.
func (c *cluster) claimInOneShard(n int) (writers []*node.Writer) {
	c.shards = 1
	for _, id := range c.config.Members {
		c.kill(id)
		c.open(id, node.Limits{})
	}
	for i := range replication.StreamID(n) {
		c.host(7 + i)
		writers = append(writers, c.claim(1, 7+i, replication.ClaimWait))
	}
	synctest.Wait()
	return writers
}

// appendBytes starts an append. An error shows in the writer's status.
func appendBytes(w *node.Writer, n int) {
	_ = w.Append([][]byte{make([]byte, n)}, node.AppendOptions{}, func(replication.Reply) {})
}
