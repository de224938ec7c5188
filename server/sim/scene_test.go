package sim

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// scene is a cluster in which nothing happens but what a test does. Its methods count nodes from 1, as their names do.
// The first five founders have the catalog.
type scene struct {
	*testing.T
	world *world
}

// stageScene runs a script. The run must not fail meanwhile.
func stageScene(t *testing.T, with weights, script func(*scene)) {
	synctest.Test(t, func(t *testing.T) {
		with.unlimited = true
		s := &scene{t, newWorld(0, with)}
		for _, h := range s.world.hosts {
			h.self.Zone = "" // the planner may move the catalog while only some nodes have announced their zones
		}
		startFounders(s.world)
		defer s.end()
		script(s)
	})
}

func (s *scene) end() {
	w := s.world
	if w.failed() {
		s.Error(w.failure)
	}
	w.fail("the scene is over", "") // so that the operator stops trying
	for _, p := range w.processes() {
		p.host.shut()
	}
	w.within(healing, w.calls.left)
}

// elapse lets simulated time pass.
func (s *scene) elapse(d time.Duration) { time.Sleep(d) }

func (s *scene) host(n int) *host { return s.world.hosts[n-1] }

func (s *scene) hosts(nodes ...int) (hosts []*host) {
	for _, n := range nodes {
		hosts = append(hosts, s.host(n))
	}
	return hosts
}

func (s *scene) names(nodes ...int) (names []string) {
	for _, h := range s.hosts(nodes...) {
		names = append(names, h.self.Name)
	}
	return names
}

// on returns a new session.
func (s *scene) on(n int) *session { return newSession(s.host(n).running()) }

func (s *scene) operator() *operator { return newOperator(s.world, s.world.chance(forFaults)) }

// must ends the test if a step of the script has failed.
func (s *scene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// await returns within a millisecond after something has happened.
func (s *scene) await(what string, happened func() bool) {
	s.Helper()
	const pause = time.Millisecond + 2 // messages take whole milliseconds, and a look at the instant of an arrival would race with it
	for end := time.Now().Add(healing); !happened(); time.Sleep(pause) {
		if time.Now().After(end) {
			s.Fatalf("after %v it is still not true that %s", healing, what)
		}
	}
}

// withTimeout returns a context for a call that may hang.
func (s *scene) withTimeout() context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), healing)
	s.Cleanup(cancel)
	return ctx
}

func (s *scene) crash(nodes ...int) {
	for _, h := range s.hosts(nodes...) {
		lose(h)
	}
}

func (s *scene) start(nodes ...int) {
	for _, h := range s.hosts(nodes...) {
		h.start()
	}
}

// deafen blocks the links to a node from some others.
func (s *scene) deafen(n int, from ...int) (undo func()) {
	cut := func(by int) {
		for _, other := range from {
			s.world.net.cut(other-1, n-1, by)
		}
	}
	cut(1)
	return func() { cut(-1) }
}

// connect removes the blocks between two nodes.
func (s *scene) connect(a, b int) {
	s.world.net.clear(a-1, b-1)
	s.world.net.clear(b-1, a-1)
}

// join admits a node through n1, and starts it.
func (s *scene) join(n int) {
	s.Helper()
	s.must(s.on(1).catalog.Statements.Admit(s.Context(), s.host(n).self))
	s.start(n)
	<-s.on(n).catalog.CaughtUp()
}

// create creates the stream "s".
func (s *scene) create(lease time.Duration, members ...int) state.Desc {
	s.Helper()
	d, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "s", Members: s.names(members...), Options: state.Options{Lease: lease}})
	s.must(err)
	return d
}

// stream returns "s" as the newest catalog has it.
func (s *scene) stream() state.Desc {
	d, _ := s.world.newest().Stream("s")
	return d
}

// claim returns a session that has claimed "s".
func (s *scene) claim(n int) *session {
	s.Helper()
	writer := s.on(n)
	_, _, err := writer.claim(s.Context(), "s", engine.Wait)
	s.must(err)
	return writer
}

// append appends an entry to "s", and waits until it is acknowledged.
func (s *scene) append(writer *session) {
	s.Helper()
	s.must(s.tryAppend(writer))
}

func (s *scene) tryAppend(writer *session) error {
	answered := make(chan error, 1)
	_, err := writer.insert(s.Context(), "s", [][]byte{[]byte("1")}, func(r engine.AppendResult) { answered <- r.Err })
	if err != nil {
		return err
	}
	return <-answered
}

// release ends a claim of "s".
func (s *scene) release(writer *session) {
	s.Helper()
	_, err := writer.release(s.Context(), "s")
	s.must(err)
}

// move begins to change the members of "s".
func (s *scene) move(members ...int) {
	s.Helper()
	_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: s.names(members...)}})
	s.must(err)
}

// recoverFrom is ALTER STREAM s RECOVER FROM.
func (s *scene) recoverFrom(survivors ...int) {
	s.Helper()
	s.must(s.on(1).recover(s.Context(), s.stream(), s.hosts(survivors...)))
}

// tail returns the last entry of a stream on the disk of a running node.
func (s *scene) tail(n int, stream replication.StreamID) replication.EntryID {
	if l, _, _ := s.host(n).running().disk.Load(stream); l.Tail != nil {
		return l.Tail.ID
	}
	return 0
}

// missCommit cuts a node off as soon as it has the next entry of a stream, which write appends. So the node does not hear
// that the entry is committed.
func (s *scene) missCommit(n int, stream replication.StreamID, write func() error) {
	s.Helper()
	before, written := s.tail(n, stream), make(chan error, 1)
	go func() { written <- write() }()
	s.await("the entry has arrived", func() bool { return s.tail(n, stream) > before })
	time.Sleep(time.Millisecond)
	cutOff(s.host(n))
	s.must(<-written)
}

// catalogRoles returns the writer of the catalog, and its other members.
func (s *scene) catalogRoles() (writer int, followers []int) {
	time.Sleep(time.Second) // so that no change is under way
	for _, id := range s.world.newest().System().Members {
		followers = append(followers, s.world.hostOf(id).index+1)
	}
	i := slices.IndexFunc(followers, func(n int) bool { return s.on(n).engine.HasClaim(replication.SystemStream) })
	writer = followers[i]
	return writer, slices.Delete(followers, i, i+1)
}
