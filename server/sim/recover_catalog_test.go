package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/replication"
)

// walle recover removes a DROP from the survivor's log if that does not know it to be committed. The checker of copies
// must accept that, although the DROP was committed.
func TestRecoveryUndoesDrop(t *testing.T) {
	stageScene(t, calm(3, equal), func(s *scene) {
		s.create(time.Second, 1, 2, 3)
		writer, followers := s.catalogRoles()
		survivor := followers[0]
		s.missCommit(survivor, replication.SystemStream, func() error {
			_, err := s.on(writer).catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: state.Ref{Name: "s"}})
			return err
		})
		s.elapse(time.Second)
		s.crash(1, 2, 3)
		s.must(s.host(survivor).recoverCatalog(s.hosts(writer, followers[1])))
		s.start(survivor)
		if _, ok, err := s.on(survivor).catalog.Fresh(s.Context(), "s"); !ok {
			s.Fatalf("the DROP is not undone: %v", err)
		}
		log, err := s.world.catalogLog()
		s.must(err)
		s.must(s.world.checkCopies(log))
	})
}

// The survivor has written that a node has joined, but has missed the commit, and the node's loss and DROP. The recovery
// waits for that node, so the simulator's operator must drop it again.
func TestOperatorDropsLostNodeAgain(t *testing.T) {
	with := calm(3, equal)
	with.joining = 1
	stageScene(t, with, func(s *scene) {
		writer, followers := s.catalogRoles()
		survivor, lost, o := followers[0], s.host(4), s.operator()
		s.missCommit(survivor, replication.SystemStream, func() error { return s.on(writer).catalog.Statements.Admit(s.Context(), lost.self) })
		s.crash(survivor)
		lost.start()
		lose(lost)
		lost.loseDisk()
		o.setState(lost, state.NodeDropped)
		o.recoverCluster(s.host(survivor), s.hosts(writer, followers[1]))
		if _, recovered := s.world.history.catalogRecovered(); !recovered {
			s.Fatal("the catalog is not recovered")
		}
		s.await("the recovery waits for no node", func() bool { _, waits := s.world.newest().Searching(); return !waits })
	})
}

// A node returns after a recovery, and a transaction begins on the catalog that it has saved. Later the recovered catalog
// reaches the same version. The transaction must not take it for the one with the lost changes.
func TestDraftAcrossRecovery(t *testing.T) {
	with := calm(3, equal)
	with.joining = 1
	stageScene(t, with, func(s *scene) {
		create := func(n int, name string) {
			_, _, err := s.on(n).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: name, Members: s.names(n)})
			s.must(err)
		}
		s.join(4)
		s.elapse(time.Second)
		s.crash(1)
		for i := range 30 {
			create(2, fmt.Sprint("lost", i))
		}
		s.elapse(time.Second)
		s.host(4).shut()
		s.crash(2, 3)
		s.must(s.host(1).recoverCatalog(s.hosts(2, 3)))
		s.start(4)
		c := s.on(4).catalog
		draft, saved := catalog.NewDraft(c, 0), c.Snapshot()
		s.start(1)
		s.elapse(10 * time.Second)
		for i := 0; c.Snapshot().Version() < saved.Version(); i++ {
			create(4, fmt.Sprint("new", i))
		}
		if _, had := saved.Stream("lost0"); !had || c.Snapshot().Version() != saved.Version() {
			s.Fatalf("the versions are %d and %d, and the saved one has the lost changes: %t", saved.Version(), c.Snapshot().Version(), had)
		}
		view, err := draft.Refresh(s.Context())
		s.must(err)
		_, lost := view.Stream("lost0")
		if _, created := view.Stream("new0"); lost || !created {
			s.Errorf("the transaction sees the lost stream: %t, and the new one: %t", lost, created)
		}
	})
}

// All nodes are stopped for walle recover, so no message outlasts it. The simulator must not deliver one: a late trim of
// the lost writer would delete changes that the survivor has not read.
func TestNoMessageOutlastsRecovery(t *testing.T) {
	for recovered, want := range map[bool]replication.EntryID{false: 1, true: 0} {
		stageScene(t, calm(3, equal), func(s *scene) {
			d := s.create(time.Second, 2)
			_, err := s.claim(1).insert(s.Context(), "s", [][]byte{[]byte("1")}, func(engine.AppendResult) {})
			s.must(err)
			s.elapse(roundTrip / 4) // the entry is on its way
			s.crash(1)
			if recovered {
				s.world.recovers(replication.SystemStream, s.hosts(2))
			}
			s.elapse(roundTrip)
			if got := s.tail(2, d.ID); got != want {
				s.Errorf("recovered: %t. %d entries have arrived, want %d", recovered, got, want)
			}
		})
	}
}

// A catalog that was saved before VersionPlacement has no chain, so a recovery from it begins a new one. The checkers must
// follow the catalog's log across that point.
func TestCatalogLogAcrossNewChain(t *testing.T) {
	stageScene(t, calm(1, equal), func(s *scene) {
		s.create(time.Second, 1)
		s.host(1).shut()
		log, err := s.world.catalogLog()
		s.must(err)
		var entries []replication.Entry
		for _, c := range log.changes {
			entries = append(entries, c.Entry)
		}
		saved, creation := entries[:len(entries)-1], entries[len(entries)-1]
		creation.Chain = replication.Chain(0).Next(creation.Sum)

		w := &world{began: s.world.began, weights: s.world.weights}
		w.hosts = []*host{newHost(w, 0)}
		disk := newDisk(w.hosts[0], diskImage{streams: &memstore.Store{}})
		_, err = disk.Apply([]replication.Write{
			{Stream: replication.SystemStream, State: &replication.State{First: 1, Promised: 1}, Entries: saved, Commit: creation.ID - 1},
		}, true)
		s.must(err)
		anew := replication.State{First: creation.ID, Base: replication.Position{ID: creation.ID - 1}, Promised: 2}
		_, err = disk.Apply([]replication.Write{
			{Stream: replication.SystemStream, State: &anew, Below: creation.ID, Entries: []replication.Entry{creation}, Commit: creation.ID},
		}, true)
		s.must(err)

		log, err = w.catalogLog()
		s.must(err)
		last := log.committed(creation.ID, true)
		if _, ok := last.snapshot.Stream("s"); !ok || len(last.line()) != len(entries) {
			s.Errorf("the log has %d of %d entries, and the stream: %t", len(last.line()), len(entries), ok)
		}
	})
}
