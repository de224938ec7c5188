package sim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

func createSome(t *testing.T, s *session, prefix string) {
	t.Helper()
	for i := range 5 {
		if _, _, err := s.catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: fmt.Sprint(prefix, i)}); err != nil {
			t.Fatal(err)
		}
	}
}

// forgetWrites restarts hosts, so that no writer has recent entries in memory.
func forgetWrites(hosts []*host) {
	for _, h := range hosts {
		h.shut()
		h.start()
	}
}

// Two members of the catalog have read changes from the third, which is lost before their replicas have fetched them.
// A new node must still get the catalog.
func TestJoinPastHoleInCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		with := calm(3, equal)
		with.joining = 2
		sessions, shut := startWorld(0, with)
		defer shut()
		w := sessions[0].process.host.world
		n1, n2, n3, n4, n5 := w.hosts[0], w.hosts[1], w.hosts[2], w.hosts[3], w.hosts[4]
		replace := func(lost, next, by *host) {
			lose(lost)
			lost.loseDisk()
			time.Sleep(2 * time.Second)
			if _, err := newSession(by.running()).catalog.Statements.ChangeNode(t.Context(), lost.self.Name, state.NodeDropped, true); err != nil {
				t.Fatal(err)
			}
			if !next.admitted(by.running()) {
				t.Fatalf("%v may not join", next)
			}
			next.start()
			time.Sleep(20 * time.Second)
		}
		n3.shut()
		createSome(t, sessions[0], "s")
		forgetWrites(w.hosts[:2])
		n3.slowCopies(stalled)
		n4.slowCopies(stalled)
		n3.start()
		replace(n2, n4, n1)
		for _, h := range []*host{n3, n4} {
			if newSession(h.running()).engine.LastMissing(replication.SystemStream) == 0 {
				t.Fatalf("%v has no gap", h)
			}
		}
		replace(n1, n5, n3)
		if s, err := newSession(n5.running()).catalog.Refresh(t.Context()); err != nil || s.Len() != 5 {
			t.Errorf("the new node does not know all streams: %v", err)
		}
	})
}

// A node that falls behind by more than the catalog's log keeps cannot know the outcome of its change. It must say so,
// and know the outcome of the next try.
func TestMissedOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		with := calm(3, equal)
		with.save, with.keep, with.unlimited = 1, 1, true
		sessions, shut := startWorld(0, with)
		defer shut()
		w := sessions[0].process.host.world
		time.Sleep(time.Second) // so that no change is under way
		used := w.calls.start("a client", func() {
			(&client{world: w, random: w.chance(forHealing), patient: true}).use(w.hosts[2], "a")
		})
		time.Sleep(roundTrip * 5 / 4) // it has looked the name up, and its change is under way
		leaveN3Behind(t, sessions[0])
		<-used
		if !slices.ContainsFunc(w.history.statements, func(s *statement) bool { return errors.Is(s.err, catalog.ErrOutcomeMissed) }) {
			t.Errorf("no outcome was missed: %v", w.history.statements)
		}
		if w.failed() {
			t.Errorf("the node does not work again: %v", w.history.statements)
		}
	})
}

// Nor may such a node say that another transaction has overtaken its own, which would mean that nothing has changed.
func TestMissedOutcomeOfDraft(t *testing.T) {
	with := calm(3, equal)
	with.shared, with.save, with.keep = true, 1, 1
	stageScene(t, with, func(s *scene) {
		s.elapse(time.Second)
		draft, committed := catalog.NewDraft(s.on(3).catalog, 0), make(chan error, 1)
		draft.Role = rights.Bootstrap
		_, _, err := draft.Statements.CreateStream(s.Context(), tableRequest("a"))
		s.must(err)
		before := s.tail(1, replication.SystemStream)
		go func() {
			_, err := draft.Publish(s.Context(), 0, nil)
			committed <- err
		}()
		s.await("the entry has arrived", func() bool { return s.tail(1, replication.SystemStream) > before })
		leaveN3Behind(s.T, s.on(1))
		err = <-committed
		if _, created := s.world.newest().Stream("a"); !created || engine.KindOf(err) != engine.KindUnknown || catalog.IsOvertaken(err) {
			s.Errorf("the table exists: %t; the commit returns %#v", created, err)
		}
	})
}

// While such a node catches up, it shows an old snapshot. Its changes must not return before they are visible, since
// their callers look there for what is still pending.
func TestOutcomeWhileCatchingUp(t *testing.T) {
	with := calm(3, equal)
	with.shared, with.save, with.keep = true, 1, 1
	stageScene(t, with, func(s *scene) {
		createSome(s.T, s.on(1), "r") // n1 writes the catalog
		s.elapse(time.Second)
		n3 := s.on(3).catalog
		propose := func(d time.Duration) error {
			_, err := n3.Propose(s.Context(), "alter", &state.ArchiveChanged{Action: state.SetDeleteAfter, DeleteAfter: d})
			return err
		}
		before, missed := s.tail(1, replication.SystemStream), make(chan error, 1)
		go func() { missed <- propose(time.Hour) }()
		s.await("the entry has arrived", func() bool { return s.tail(1, replication.SystemStream) > before })
		mend := cutOff(s.host(3))
		leaveN3Behind(s.T, s.on(1))
		s.elapse(2 * time.Second)
		createSome(s.T, s.on(1), "t") // n1 writes the catalog again
		mend()
		if err := <-missed; !errors.Is(err, catalog.ErrOutcomeMissed) { // this marks the start of the catch-up
			s.Fatalf("the first change ends with %v", err)
		}
		s.world.net.mute(replication.Status{}) // the catch-up gets no answer to its first question
		shown := make(chan bool, 1)
		go func() { shown <- propose(2*time.Hour) == nil && n3.Snapshot().Archive().DeleteAfter == 2*time.Hour }()
		s.await("the change is committed", func() bool { return s.on(1).catalog.Snapshot().Archive().DeleteAfter == 2*time.Hour })
		s.world.net.mute()
		if !<-shown {
			s.Error("the second change fails, or returns before n3 shows it")
		}
	})
}

// leaveN3Behind cuts n3 off until the catalog's log is trimmed beyond what it has seen.
func leaveN3Behind(t *testing.T, n1 *session) {
	w := n1.process.host.world
	defer cutOff(w.hosts[2])()
	createSome(t, n1, "s")
	s := n1.catalog.Snapshot() // the members would first wait for n3 to tell what it has saved
	trim := engine.TrimRequest{Stream: replication.SystemStream, Config: s.System(), First: s.Version() - 1}
	if _, err := n1.engine.Trim(t.Context(), trim); err != nil {
		t.Error(err)
	}
	forgetWrites(w.hosts[:2])
}
