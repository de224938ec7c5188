package sim

import (
	"errors"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
)

// A busy shop, and reports on every node, while some messages are late. No report may show a state that has never
// existed, and only a trim during its first question may fail it.
func TestReportsOnBusyShop(t *testing.T) {
	with := calm(4, nil)
	with.names, with.think, with.delay, with.spikes = 2, time.Millisecond, time.Millisecond, 0.02
	stageScene(t, with, func(s *scene) {
		w := s.world
		for i, name := range names[:2] {
			_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: name, Members: s.names(1, 2, 3),
				Options: state.Options{Lease: time.Minute + time.Duration(i+1)*time.Microsecond}})
			s.must(err)
		}
		s.elapse(time.Second)
		reporters := make([]*reporter, 4)
		for i := range reporters {
			r := &reporter{world: w, random: w.chance(forClients, uint64(i))}
			reporters[i] = r
			w.calls.start("a reporter", func() {
				for !w.stopping() {
					if err := r.act(w.hosts[i].running()); err != nil && !errors.As(err, new(cut.TrimError)) {
						s.Errorf("a report on %v: %v", w.hosts[i], err)
						return
					}
				}
			})
		}
		s.elapse(time.Second / 4)
		shop := &client{world: w, number: shopClient, random: w.chance(forClients, shopClient), patient: true}
		shop.with(s.host(1).running(), names[0], func(c *client) { c.sell(400) })
		w.stop()
		w.within(healing, w.calls.left)
		for _, w.reporter = range reporters {
			s.must(w.checkStates())
			if n := len(w.reporter.reports); n < 20 {
				s.Errorf("only %d reports have succeeded", n)
			}
		}
	})
}

// A replica misses a trim, and gets the next append. A read there must not show that beside the trimmed entries.
func TestLateTrim(t *testing.T) {
	stageScene(t, calm(4, equal), func(s *scene) {
		d := s.create(time.Minute, 1, 2, 3)
		writer := s.claim(1)
		s.append(writer)
		s.append(writer)
		read := func() engine.Bounds {
			tx := newTransaction(s.on(3), repeatableRead)
			s.must(tx.pin(s.Context(), []state.Desc{d}))
			return tx.pins[0].Bounds
		}
		s.elapse(time.Second)
		s.deafen(3, 4)
		read()
		_, err := s.on(4).trim(s.Context(), "s", 2)
		s.must(err)
		if got := read(); got.First != 2 {
			s.Errorf("after the trim, the read has %v", got)
		}
		s.append(writer)
		if got := read(); got != (engine.Bounds{First: 2, Commit: 3}) {
			s.Errorf("after the next append, the read has %v", got)
		}
	})
}

// A recovery gives the ids of a reader's entries to new ones. The reader must fail, even if its node has not heard of that.
func TestPinAcrossRecovery(t *testing.T) {
	for _, informed := range []bool{true, false} {
		stageScene(t, calm(9, equal), func(s *scene) {
			d := s.create(time.Second, 7, 8, 9)
			writer := s.claim(9)
			s.append(writer)
			s.elapse(time.Second)
			s.crash(7)
			s.append(writer)
			e := s.on(6).engine
			pin, err := e.Pins.Take(s.Context(), engine.ReadRequest{Stream: d.ID, Config: d.Config})
			s.must(err)
			tail, err := e.Read(s.Context(), engine.ReadRequest{Stream: d.ID, Config: d.Config, Pin: pin, Follow: true})
			s.must(err)
			defer tail.Close()
			if !informed { // the other reader has yet to begin
				tail.Next(s.Context())
				tail.Next(s.Context())
				s.deafen(6, 1, 2, 3, 4, 5)
			}
			s.crash(8, 9)
			s.start(7)
			s.recoverFrom(7)
			writer = s.claim(7)
			s.append(writer)
			s.append(writer)
			if tail.Next(s.withTimeout()) || engine.KindOf(tail.Err()) != engine.KindRecovered {
				s.Errorf("informed %v: the tail goes on with %v, %v", informed, tail.Entry(), tail.Err())
			}
		})
	}
}
