package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/replication"
)

// The only survivor of a consumer's log lacks a record. Entries that were finished before or after it must not
// come again, and a parked one must stay parked.
func TestDispatcherRecoversAroundGap(t *testing.T) {
	with := calm(6, equal)
	with.shared, with.damaged = true, true
	stageScene(t, with, func(s *scene) {
		req := consumer.CreateRequest{Stream: s.create(time.Second, 1, 2, 3), Workers: &state.Workers{Retries: state.DefaultRetries()}}
		req.Name, req.Members = crewName, s.names(4, 5, 6)
		on := s.claim(1)
		for range 6 {
			s.append(on)
		}
		log, _, err := consumer.Service{Catalog: on.catalog, Engine: on.engine}.Create(s.Context(), req)
		s.must(err)
		c := &crew{&sharing{T: s.T, nodes: []*session{on}}, dispatch.Target{Log: log, Timeout: time.Minute}}
		next := func(verb dispatch.Verb) {
			c.settle(0, dispatch.Settlement{Verb: verb, Receipts: c.receive(0, time.Second)})
			s.elapse(time.Second)
		}
		s.elapse(time.Second)
		next(dispatch.Park)
		next(dispatch.Ack)
		next(dispatch.Ack)
		gap := c.records()
		next(dispatch.Ack)
		next(dispatch.Ack)
		if !s.host(6).running().disk.lose(log.ID, gap, gap) {
			s.Fatal("the record is not on all disks")
		}
		s.crash(4, 5)
		_, err = on.catalog.Statements.RecoverStream(s.Context(), log, idsOf(s.hosts(6)))
		s.must(err)

		var again []replication.EntryID
		for got := c.receive(0, 0); got != nil; got = c.receive(0, 0) {
			again = append(again, got[0].Entry)
		}
		log, _ = on.catalog.Snapshot().Consumer(crewName)
		q, err := on.process.dispatch.Inspect(s.Context(), log)
		s.must(err)
		if !slices.Equal(again, []replication.EntryID{3, 6}) || q.Count(queue.Parked) != 1 {
			s.Errorf("entries %v are delivered, and %v are parked", again, q.IDs(queue.Parked))
		}
	})
}
