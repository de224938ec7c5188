package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// hearOfTrimOnN3 lets n1 hear of a failed trim that only n3 has. No trim can be confirmed until the network is unmuted.
func (s *sharing) hearOfTrimOnN3(first replication.EntryID) {
	s.Helper()
	s.trimOnlyOn(2, first)
	defer s.world().cutLinks(func(from, to *host) bool { return from.index == 1 && to.index == 0 })()
	n1 := s.nodes[0].engine
	_, err := n1.ReadPoint(s.Context(), s.desc.ID, s.desc.Config)
	if known, _ := n1.Known(s.desc.ID); known.First != first {
		s.Fatalf("n1 has not heard of the trim: %+v, %v", known, err)
	}
}

// hearOfLostTrim is hearOfTrimOnN3, and then loses n3 until undo. So the entries are back.
func (s *sharing) hearOfLostTrim(first replication.EntryID) (undo func()) {
	s.Helper()
	s.hearOfTrimOnN3(first)
	defer s.world().net.mute()
	return lose(s.world().hosts[2])
}

// withFiveEntries is withShared for a stream with the entries 1 to 5.
func withFiveEntries(t *testing.T, test func(*sharing)) {
	withShared(t, localTrip, func(s *sharing) {
		for range 4 {
			s.must(s.append(0, s.next(0)))
		}
		test(s)
	})
}

func TestConsumerBeginsBeforeFailedTrim(t *testing.T) {
	withFiveEntries(t, func(s *sharing) {
		defer s.hearOfLostTrim(4)()
		req := consumer.CreateRequest{Stream: s.desc, From: consumer.First}
		req.Name, req.Members = "c", []string{"n1", "n2", "n4"}
		d, _, err := consumer.Service{Catalog: s.nodes[0].catalog, Engine: s.nodes[0].engine}.Create(s.Context(), req)
		s.check(err)
		if start := d.Consumer.Start.Entry; start != 0 {
			s.Errorf("the consumer begins after entry %d", start)
		}
	})
}

func TestValidationSeesEntriesOfFailedTrim(t *testing.T) {
	withFiveEntries(t, func(s *sharing) {
		defer s.hearOfLostTrim(4)()
		seen := 0
		scan := func() error {
			_, err := s.nodes[0].process.shared().Scan(s.Context(), s.desc, 0, func(*replication.Entry) error { seen++; return nil })
			return err
		}
		if engine.KindOf(scan()) == engine.KindNoQuorum {
			s.check(scan())
		}
		if seen != 5 {
			s.Errorf("the validation sees %d of 5 entries", seen)
		}
	})
}

func TestHoldOutlastsFailedTrim(t *testing.T) {
	withFiveEntries(t, func(s *sharing) {
		n1 := s.nodes[0]
		req := consumer.CreateRequest{Stream: s.desc, From: 2, Hold: true}
		req.Name, req.Members = "c", []string{"n1", "n2", "n4"}
		_, _, err := consumer.Service{Catalog: n1.catalog, Engine: n1.engine}.Create(s.Context(), req)
		s.check(err)
		defer s.hearOfLostTrim(4)()
		limit := state.Options{Retention: state.Retention{Age: time.Second}}
		_, err = n1.catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Options: limit})
		s.check(err)
		s.elapse(10 * time.Second)
		if b, err := n1.engine.Latest(s.Context(), s.desc.ID, s.desc.Config); b.First > 2 || err != nil {
			s.Errorf("a consumer holds entry 2, and the stream has %+v, %v", b, err)
		}
	})
}

// finishAll acknowledges entries on n2 until none has come for 30 seconds, and returns them in ascending order.
func (c *crew) finishAll() (done []replication.EntryID) {
	for got := c.receive(1, 30*time.Second); got != nil; got = c.receive(1, 30*time.Second) {
		c.settle(1, dispatch.Settlement{Verb: dispatch.Ack, Receipts: got})
		done = append(done, got[0].Entry)
	}
	slices.Sort(done)
	return done
}

// The dispatcher's node hears of a trim of a delayed job and two waiting ones. All of them must still run.
func TestJobsOutlastFailedTrim(t *testing.T) {
	for name, skips := range map[string]bool{"RECEIVE": false, "SKIP TRIMMED": true} {
		t.Run(name, func(t *testing.T) {
			withCrew(t, localTrip, func(c *crew) {
				c.fill(4, 4)
				c.settle(0, dispatch.Settlement{Verb: dispatch.Retry, Receipts: c.receive(0, time.Second), Delay: 20 * time.Second})
				defer c.hearOfLostTrim(5)()
				if skips {
					_, err := c.nodes[0].process.dispatch.Control(c.Context(), c.target, dispatch.SkipTrimmed, nil)
					c.check(err)
				}
				if done := c.finishAll(); !slices.Equal(done, []replication.EntryID{2, 3, 4, 5}) {
					c.Errorf("of the jobs 2 to 5, workers finish %v", done)
				}
			})
		})
	}
}

// An acknowledgement needs only the consumer's log, even while a trim of waiting jobs cannot be confirmed.
func TestAckDoesNotWaitForTrim(t *testing.T) {
	withCrew(t, localTrip, func(c *crew) {
		c.fill(4, 4)
		receipts := slices.Concat(c.receive(0, time.Second), c.receive(0, time.Second))
		c.hearOfTrimOnN3(6)
		defer c.world().net.mute()
		for _, r := range receipts {
			began := time.Now()
			c.settle(0, dispatch.Settlement{Verb: dispatch.Ack, Receipts: []dispatch.Receipt{r}})
			if took := time.Since(began); took > 50*time.Millisecond {
				c.Errorf("the acknowledgement of entry %d takes %v", r.Entry, took)
			}
		}
	})
}

// A postponed job becomes due before the dispatcher has confirmed its trim. It must be parked like a delayed one, and
// the consumer must not be lost.
func TestPostponedJobIsTrimmed(t *testing.T) {
	withCrew(t, localTrip, func(c *crew) {
		c.fill(3, 3)
		c.settle(0, dispatch.Settlement{Verb: dispatch.Postpone, Receipts: c.receive(0, time.Second), Delay: 5 * time.Second})
		c.elapse(time.Second)
		_, err := c.nodes[0].engine.Trim(c.Context(), engine.TrimRequest{Stream: c.desc.ID, Config: c.desc.Config, First: 3})
		c.check(err)
		c.elapse(10 * time.Second)
		for want := replication.EntryID(3); want <= 4; want++ {
			if got := c.receive(0, time.Second); len(got) != 1 || got[0].Entry != want {
				c.Errorf("a worker gets %v, want entry %d", got, want)
			}
		}
	})
}
