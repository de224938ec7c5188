package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

const roundTrip = 50 * time.Millisecond

// far starts a cluster whose nodes are a round trip apart, without faults, and a session on each node.
func far(hosts int) (sessions []*session, shut func()) {
	return apart(0, hosts, equal)
}

func equal(_, _ int) time.Duration { return roundTrip }

// apart starts a cluster whose nodes are some round trips apart.
func apart(seed uint64, hosts int, trip func(from, to int) time.Duration) (sessions []*session, shut func()) {
	return startWorld(seed, calm(hosts, trip))
}

// calm returns the weights of a cluster without faults.
func calm(hosts int, trip func(from, to int) time.Duration) weights {
	return weights{
		hosts: hosts, sync: 10 * time.Microsecond, delay: roundTrip / 2, trip: trip, inOrder: true, lease: time.Second, save: 100,
	}
}

// startWorld starts the founders of a cluster, and a session on each.
func startWorld(seed uint64, with weights) (sessions []*session, shut func()) {
	return startFounders(newWorld(seed, with))
}

// newWorld returns a cluster whose nodes have not started.
func newWorld(seed uint64, with weights) *world {
	w, hosts := &world{options: Options{Seed: seed}, began: time.Now(), over: make(chan struct{}), weights: with}, with.hosts+with.joining
	for i := range hosts {
		w.hosts = append(w.hosts, newHost(w, i))
	}
	w.net = newNetwork(w, hosts)
	return w
}

func startFounders(w *world) (sessions []*session, shut func()) {
	founders := w.hosts[:w.weights.hosts]
	for _, h := range founders {
		h.start()
	}
	w.awaitVersion()
	for _, h := range founders {
		sessions = append(sessions, newSession(h.running()))
	}
	return sessions, func() {
		for _, h := range w.living() {
			h.shut()
		}
		w.within(healing, w.calls.left) // what is left of processes that have crashed
	}
}

// Five replicas stand in three regions, two of them in each of the first two. An append must not wait for more than the
// nearest majority.
func TestNearestMajority(t *testing.T) {
	between := [3][3]time.Duration{ // ms
		{1, 40, 120},
		{40, 1, 80},
		{120, 80, 1},
	}
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := apart(0, 5, func(from, to int) time.Duration { return between[from/2][to/2] * time.Millisecond })
		defer shut()
		ctx := context.Background()
		if _, _, err := sessions[0].catalog.Statements.CreateStream(ctx, state.CreateRequest{Name: "s", Replicas: 5, Options: state.Options{Lease: 10 * time.Second}}); err != nil {
			t.Fatal(err)
		}
		for writer, want := range map[int]time.Duration{0: 40 * time.Millisecond, 3: 40 * time.Millisecond, 4: 80 * time.Millisecond} {
			if _, _, err := sessions[writer].claim(ctx, "s", engine.Wait); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			answered, began := make(chan error, 1), time.Now()
			if _, err := sessions[writer].insert(ctx, "s", [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err }); err != nil {
				t.Fatal(err)
			}
			if err := <-answered; err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took > want+time.Millisecond {
				t.Errorf("an append on n%d takes %v, and the nearest majority is %v away", writer+1, took, want)
			}
			if _, err := sessions[writer].release(ctx, "s"); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// A statement must not take more round trips between the nodes than here: between regions nothing else counts.
func TestRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(3)
		defer shut()
		ctx := context.Background()
		takes := func(what string, trips int, do func() error) {
			t.Helper()
			began := time.Now()
			if err := do(); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			if took := time.Since(began); took >= time.Duration(trips)*roundTrip+roundTrip/2 {
				t.Errorf("%s takes %.1f round trips, want %d", what, float64(took)/float64(roundTrip), trips)
			}
		}
		claim := func(at int) func() error {
			return func() error {
				_, _, err := sessions[at].claim(ctx, "s", engine.Wait)
				return err
			}
		}
		release := func(at int) func() error {
			return func() error {
				_, err := sessions[at].release(ctx, "s")
				return err
			}
		}
		read := func(at int) func() error {
			return func() error {
				entries, _, err := sessions[at].read(ctx, "s", false)
				if len(entries) != 1 {
					t.Errorf("%d entries", len(entries))
				}
				return err
			}
		}
		const lease = 10 * time.Second
		if _, _, err := sessions[0].catalog.Statements.CreateStream(ctx, state.CreateRequest{Name: "s", Replicas: 3, Options: state.Options{Lease: lease}}); err != nil {
			t.Fatal(err)
		}
		takes("the first claim", 3, claim(0))
		takes("an append", 1, func() error {
			answered := make(chan error, 1)
			if _, err := sessions[0].insert(ctx, "s", [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err }); err != nil {
				return err
			}
			return <-answered
		})
		takes("a read on the writer's node", 0, read(0))
		time.Sleep(2 * time.Second)
		takes("a read on the writer's node after a pause", 0, read(0))
		takes("a read on another node after a pause", 1, read(1))
		takes("a release", 1, release(0))
		takes("a claim after a release elsewhere", 2, claim(1))

		began := time.Now()
		if _, _, err := sessions[2].claim(ctx, "s", engine.Force); err != nil {
			t.Fatal(err)
		}
		if late := time.Since(began) - lease; late > 2*roundTrip {
			t.Errorf("a claim with force takes %.1f round trips after the lease of the former writer, want 2", float64(late)/float64(roundTrip))
		}
	})
}
