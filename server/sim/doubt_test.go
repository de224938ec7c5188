package sim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

func (s *sharing) world() *world { return s.nodes[0].process.host.world }

// committed returns the payloads of all entries that are kept, once the appends in flight are decided.
func (s *sharing) committed(node int) (log []payload) {
	s.Helper()
	s.must(s.append(node, sequencer.Request{Stream: s.desc.ID, Name: "s", DryRun: true, Timeout: time.Minute}))
	scan, err := s.nodes[node].engine.Read(s.Context(), engine.ReadRequest{Stream: s.desc.ID, Config: s.desc.Config})
	if err != nil {
		s.Fatal(err)
	}
	defer scan.Close()
	for scan.Next(s.Context()) {
		log = append(log, parsePayload(scan.Entry().Data))
	}
	if err := scan.Err(); err != nil {
		s.Fatal(err)
	}
	return log
}

// abandonInBrokenPipe sends a request that arrives late, in a pipe that breaks. Its session does not wait for it, so the
// sender opens no further pipe, which would end this one.
func (s *sharing) abandonInBrokenPipe(node int, req sequencer.Request, late time.Duration) sequencer.Result {
	s.world().net.resetNext(late)
	session := s.nodes[node].process.shared().NewSession()
	result := s.start(session, req)
	session.Abandon()
	return <-result
}

// doubting is a cluster in which a session of n4 has a pipe to n1. The stream has two entries with key 0.
type doubting struct {
	*sharing
	session *sequencer.Session
}

func withDoubt(t *testing.T, test func(doubting)) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.must(s.append(3, s.next(0)))
		test(doubting{s, s.nodes[3].process.shared().NewSession()})
	})
}

// send starts a request, and gives it the time to be committed.
func (s doubting) send(req sequencer.Request) <-chan sequencer.Result {
	defer s.elapse(20 * time.Millisecond)
	req.Timeout = time.Minute
	return s.start(s.session, req)
}

// loseAnswers blocks the link from n1 to n4, and loseRequests the opposite one.
func (s doubting) loseAnswers()  { s.world().net.cut(0, 3, 1) }
func (s doubting) loseRequests() { s.world().net.cut(3, 0, 1) }

func (s doubting) failOver() { cutOff(s.world().hosts[0]) }

func (s doubting) expectUnknown(results ...<-chan sequencer.Result) {
	s.Helper()
	for i, result := range results {
		if r := <-result; engine.KindOf(r.Err) != engine.KindUnknown {
			s.Errorf("request %d ends with %+v, want an unknown outcome", i+1, r)
		}
	}
}

func (s doubting) expectKeys(want ...int) {
	s.Helper()
	var keys []int
	for _, p := range s.committed(3) {
		keys = append(keys, int(p.key()[0]))
	}
	if !slices.Equal(keys, want) {
		s.Errorf("the entries have the keys %v, want %v", keys, want)
	}
}

// Requests that were not appended must be sent again, before later ones, although earlier entries equal their rows.
func TestDoubtAbsentRows(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.must(s.append(0, s.next(1)))
		s.elapse(time.Second / 2) // n4 hears of that commit
		s.must(s.append(0, s.next(4)))
		s.failOver()
		first, second := s.send(s.next(0)), s.send(s.next(1))
		s.elapse(time.Second / 2)
		s.must(<-s.send(s.next(2)))
		s.must(<-first)
		s.must(<-second)
		s.expectKeys(0, 0, 1, 4, 0, 1, 2)
	})
}

// A sequencer that is cut off answers its own node that the outcome is unknown. The log must decide that, too.
func TestDoubtOwnSequencer(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.session = s.nodes[0].process.shared().NewSession()
		mend := cutOff(s.world().hosts[0])
		stranded := s.send(s.next(1))
		s.must(s.append(1, s.next(2)))
		s.elapse(10 * time.Second)
		mend()
		s.must(<-stranded)
		s.expectKeys(0, 0, 2, 1)
	})
}

// A group must not be sent again if only one of its rows is in the log, and with a version. Nothing may follow it.
func TestDoubtPartlySkipped(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.loseAnswers()
		group := s.rows(sequencer.Fail, s.row(0, 0, 7), s.row(1, 0, 7))
		group.OnConflict[0] = sequencer.SkipKnown
		appended := s.send(group)
		s.failOver()
		if r := <-s.send(s.next(2)); !errors.Is(r.Err, sequencer.ErrBehind) {
			s.Errorf("the request behind it ends with %+v", r)
		}
		s.expectUnknown(appended)
		s.expectKeys(0, 0, 1)
	})
}

// A shipper's pipeline must go on, in its order, behind a batch that is in the log without an answer.
func TestDoubtShipperGoesOn(t *testing.T) {
	withDoubt(t, func(s doubting) {
		ship := func(req sequencer.Request) <-chan sequencer.Result {
			req.NeverRetried = true
			return s.send(req)
		}
		s.loseAnswers()
		appended := ship(s.next(1))
		s.failOver()
		second, third := ship(s.next(2)), ship(s.next(3))
		s.expectUnknown(appended)
		s.must(<-second)
		s.must(<-third)
		s.expectKeys(0, 0, 1, 2, 3)
	})
}

// A request that had a conflict must not get a second chance behind a later request of its session.
func TestDoubtKeepsOrder(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.loseAnswers()
		hole, appended := s.send(s.rows(sequencer.Fail, s.row(1, 2, 7))), s.send(s.next(1))
		s.failOver()
		s.expectUnknown(hole, appended)
		s.expectKeys(0, 0, 1)
	})
}

// An equal row of another session must not count as the request's own, or stop a group that has a further row.
func TestDoubtEqualRow(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.loseRequests()
		equal := s.send(s.next(1))
		group := s.start(s.nodes[3].process.shared().NewSession(), s.rows(sequencer.Fail, s.row(1, 0, 0), s.row(2, 0, 0)))
		s.must(s.append(0, s.next(1)))
		s.failOver()
		s.must(<-group)
		s.expectUnknown(equal)
		s.expectKeys(0, 0, 1, 1, 2)
	})
}

// A trimmed entry must not look like one that was never appended.
func TestDoubtTrimmed(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.loseAnswers()
		trimmed := s.send(s.next(1))
		if _, err := s.nodes[0].trim(s.Context(), "s", s.must(s.append(0, s.next(2))).First); err != nil {
			s.Fatal(err)
		}
		s.failOver()
		s.expectUnknown(trimmed)
		s.expectKeys(2)
	})
}

// If the next pipe leads to the same claim, the sender must wait for the entries that are in flight there.
func TestDoubtInFlight(t *testing.T) {
	withDoubt(t, func(s doubting) {
		mend := s.world().cutLinks(func(from, to *host) bool { return to.index == 0 && from.index != 3 })
		s.world().net.resetNext(time.Microsecond)
		inFlight := s.send(s.next(1))
		s.elapse(300 * time.Millisecond)
		mend()
		s.expectUnknown(inFlight)
		s.expectKeys(0, 0, 1)
	})
}

// A replaced sequencer whose clock has stopped still answers a barrier. That must prove nothing about its successor's pipe.
func TestDoubtStoppedClock(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(shared *sharing) {
		shared.elapse(roundTrip)
		s, w := doubting{shared, shared.nodes[3].process.shared().NewSession()}, shared.world()
		startClock := w.hosts[0].stopClock()
		cutOff(w.hosts[0])
		s.must(s.append(3, s.next(0)))
		w.net.clear(0, 3)
		w.net.clear(3, 0)
		mend := w.cutLinks(func(from, to *host) bool { return from.index != 0 && to.index == 3 })
		w.net.resetNext(time.Microsecond)
		appended := s.send(s.next(1))
		s.elapse(5 * time.Second)
		if l, _, _ := s.nodes[0].process.disk.Load(s.desc.ID); l.Tail.ID != 1 {
			s.Errorf("the replaced sequencer has written entry %d", l.Tail.ID)
		}
		mend()
		startClock()
		s.expectUnknown(appended)
		s.expectKeys(0, 0, 1)
	})
}

// After a recovery, the ids that a sender remembers may mean other entries.
func TestDoubtRecovered(t *testing.T) {
	withDoubt(t, func(s doubting) {
		mend := cutOff(s.world().hosts[3])
		s.world().net.resetNext(time.Millisecond)
		lost := s.send(s.next(1))
		survivors := slices.Sorted(slices.Values(s.desc.Config.Members))
		if _, err := s.nodes[1].catalog.Statements.RecoverStream(s.Context(), s.desc, survivors); err != nil {
			s.Fatal(err)
		}
		mend()
		s.expectUnknown(lost)
	})
}

// A request in doubt must end with its timeout, as unknown, and not be sent afterwards.
func TestDoubtTimesOut(t *testing.T) {
	withDoubt(t, func(s doubting) {
		s.loseRequests()
		began, req := time.Now(), s.next(1)
		req.Timeout = time.Second / 4
		result := s.start(s.session, req)
		s.elapse(time.Millisecond)
		defer lose(s.world().hosts[0])()
		s.expectUnknown(result)
		if took := time.Since(began); took != req.Timeout {
			s.Errorf("it ends after %v", took)
		}
		s.expectKeys(0, 0)
	})
}

// The call of a worker is never an entry of the consumer's log, so its absence there must not have it sent again.
func TestDoubtWorkersCall(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(2, 2)
		c.receive(0, time.Second)
		c.receive(3, time.Second)
		c.world().cutLinks(func(from, _ *host) bool { return from.index == 3 }) // a doubt would last until the timeout
		call := sequencer.Request{Stream: c.target.Log.ID, Name: c.target.Log.Name, Rows: [][]byte{{0}}}
		began := time.Now()
		result := c.start(c.nodes[3].process.shared().NewSession(), call)
		c.elapse(time.Millisecond)
		defer lose(c.world().hosts[0])()
		if r := <-result; engine.KindOf(r.Err) != engine.KindUnknown || time.Since(began) > 2*time.Second {
			c.Errorf("the call ends with %+v after %v", r, time.Since(began))
		}
	})
}
