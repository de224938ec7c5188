package sim

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// crew is an ordered consumer at the end of a shared stream, which has one entry. Its dispatcher is on n1.
type crew struct {
	*sharing
	target dispatch.Target
}

func withCrew(t *testing.T, trip time.Duration, test func(*crew)) {
	withWorkers(t, trip, state.Workers{Ordered: true, Retries: state.DefaultRetries()}, test)
}

func withWorkers(t *testing.T, trip time.Duration, options state.Workers, test func(*crew)) {
	withShared(t, trip, func(s *sharing) {
		req := consumer.CreateRequest{Stream: s.desc, From: consumer.End, Workers: &options}
		req.Name, req.Members = crewName, []string{"n1", "n2", "n3"}
		d, _, err := consumer.Service{Catalog: s.nodes[0].catalog, Engine: s.nodes[0].engine}.Create(s.Context(), req)
		if err != nil {
			s.Fatal(err)
		}
		s.elapse(time.Second) // all nodes hear of it
		c := &crew{s, dispatch.Target{Log: d, Timeout: 10 * time.Second}}
		c.receive(0, 0)
		test(c)
	})
}

// fill appends n entries, which take turns among some keys.
func (c *crew) fill(n, keys int) {
	rows := make([][]byte, n)
	for i := range rows {
		rows[i] = c.row(i%keys, 0, i)
	}
	c.must(c.append(0, c.rows(sequencer.Fail, rows...)))
}

func (c *crew) batch(node, limit int, wait time.Duration) (*dispatch.Batch, error) {
	p := c.nodes[node].process
	want := dispatch.Demand{Worker: queue.Worker{Token: p.draw()}, Limit: limit, Until: time.Now().Add(wait)}
	return p.dispatch.Receive(c.Context(), c.target, want)
}

// receive returns the receipt of one entry, or none.
func (c *crew) receive(node int, wait time.Duration) (receipts []dispatch.Receipt) {
	b, err := c.batch(node, 1, wait)
	if err == nil {
		for b.Next(c.Context()) {
			receipts = append(receipts, b.Receipt())
		}
		err = errors.Join(b.Err(), b.Close())
	}
	if err != nil {
		c.Errorf("RECEIVE on n%d: %v", node+1, err)
	}
	return receipts
}

func (c *crew) settle(node int, what dispatch.Settlement) {
	verdicts, err := c.nodes[node].process.dispatch.Settle(c.Context(), c.target, what)
	if err != nil || slices.Contains(verdicts, queue.Expired) {
		c.Errorf("%+v on n%d: %v, %v", what, node+1, verdicts, err)
	}
}

// records returns how many entries the consumer's log has had.
func (c *crew) records() replication.EntryID {
	return c.nodes[0].process.host.world.ledger.last(c.target.Log.ID)
}

// When the dispatcher's node goes, no statement on another node may fail, and each entry must come once, without waiting
// for a timeout.
func TestDispatcherLeaves(t *testing.T) {
	for name, fault := range map[string]struct {
		strike func(*host) (undo func())
		pause  time.Duration
	}{
		"crash":   {lose, 1500 * time.Millisecond},
		"cut off": {cutOff, 1500 * time.Millisecond},
		"stop":    {func(h *host) func() { h.shut(); return h.start }, 300 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withCrew(t, 2*time.Millisecond, func(c *crew) {
				const entries = 100
				c.fill(entries, keyCount)
				done := make(chan time.Time, 2*entries)
				var workers sync.WaitGroup
				for _, node := range []int{1, 1, 2, 2, 3} {
					workers.Go(func() {
						for got := c.receive(node, 2*time.Second); got != nil; got = c.receive(node, 2*time.Second) {
							c.settle(node, dispatch.Settlement{Verb: dispatch.Ack, Receipts: got})
							done <- time.Now()
						}
					})
				}
				c.elapse(80 * time.Millisecond)
				last, before, pause := time.Now(), len(done), time.Duration(0)
				defer fault.strike(c.nodes[0].process.host)()
				workers.Wait()
				all := len(done)
				for range all {
					at := <-done
					pause, last = max(pause, at.Sub(last)), at
				}
				c.Logf("deliveries pause for %v", pause)
				if before == 0 || before == all || all != entries || pause > fault.pause {
					c.Errorf("%d entries are done, %d of them before the fault, with a pause of %v", all, before, pause)
				}
			})
		})
	}
}

// A search that takes longer than any timeout of the dispatcher must come to its end, and must not hold up other keys.
func TestDispatcherSearchesInTurns(t *testing.T) {
	withShared(t, 100*time.Millisecond, func(s *sharing) {
		const job, noise, excluded = 1, 2, 6400
		filter := &state.Filter{Column: 1 + payloadColumn}
		for key := range 2 {
			filter.Values = append(filter.Values, string(payload{statement: key + keyCount*job}.bytes()))
		}
		filter.Texts = []string{"job of key 0", "job of key 1"}
		options := state.Workers{Ordered: true, Filter: filter, Retries: state.DefaultRetries()}
		req := consumer.CreateRequest{Stream: s.desc, From: consumer.End, Workers: &options}
		req.Name, req.Members = crewName, []string{"n4"} // which has to ask the stream's members
		d, _, err := consumer.Service{Catalog: s.nodes[0].catalog, Engine: s.nodes[0].engine}.Create(s.Context(), req)
		if err != nil {
			s.Fatal(err)
		}
		c := &crew{s, dispatch.Target{Log: d, Timeout: 10 * time.Second}}
		add := func(n, key, kind int) {
			c.must(c.append(0, c.rows(sequencer.Fail, slices.Repeat([][]byte{c.row(key, 0, kind)}, n)...)))
		}
		add(3, 0, job) // 2 to 4
		for range excluded / 100 {
			add(100, 0, noise)
		}
		add(3, 1, job)
		firsts := append(c.receive(0, time.Minute), c.receive(0, time.Minute)...)
		h := c.nodes[3].process.host // its next dispatcher does not remember the entries behind each key
		h.shut()
		h.start()
		c.elapse(3 * time.Second)
		c.settle(0, dispatch.Settlement{Verb: dispatch.Ack, Receipts: firsts})
		var order []replication.EntryID
		for got := c.receive(0, 10*time.Minute); got != nil; got = c.receive(0, 10*time.Minute) {
			order = append(order, got[0].Entry)
			c.settle(0, dispatch.Settlement{Verb: dispatch.Ack, Receipts: got})
		}
		if want := []replication.EntryID{3, excluded + 6, excluded + 7, 4}; !slices.Equal(order, want) {
			c.Errorf("the entries come in the order %v, want %v", order, want)
		}
	})
}

// A dispatcher that wakes from a pause must not judge the receipts of its successor.
func TestDispatcherWakesDeposed(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(1, 1)
		h := c.nodes[0].process.host
		h.pause(3 * time.Second)
		got := c.receive(1, 2*time.Second)
		h.sleepPaused()
		if len(got) != 1 {
			c.Fatalf("%d entries are delivered during the pause", len(got))
		}
		c.settle(0, dispatch.Settlement{Verb: dispatch.Ack, Receipts: got})
	})
}

// Waiting workers must cause no appends, and one of them must get a new entry within the time of two.
func TestDispatcherRings(t *testing.T) {
	withCrew(t, roundTrip, func(c *crew) {
		got := make(chan time.Time, 1000)
		var workers sync.WaitGroup
		defer workers.Wait()
		for range cap(got) {
			workers.Go(func() {
				if c.receive(1, 8*time.Second) != nil {
					got <- time.Now()
				}
			})
		}
		c.elapse(3 * time.Second)
		if n := c.records(); n != 0 {
			c.Errorf("waiting has caused %d appends", n)
		}
		for key := range keyCount {
			c.must(c.append(0, c.next(key)))
			appended := time.Now()
			if took := (<-got).Sub(appended); took > 3*roundTrip { // an append from that node takes two
				c.Errorf("a new entry takes %.1f round trips", float64(took)/float64(roundTrip))
			}
			c.elapse(330 * time.Millisecond)
		}
	})
}

// Entries that a client has not read must go to the next worker at once, and as their first attempt.
func TestDispatcherTakesBack(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(3, 3)
		for want := replication.EntryID(2); want <= 4; want++ {
			b, err := c.batch(1, 10, time.Second)
			if err != nil || !b.Next(c.Context()) || b.Entry().ID != want || b.Attempt() != 1 {
				c.Fatalf("want entry %d, got %+v, %v", want, b, err)
			}
			b.Close()
		}
	})
}

// A delay must run out although no worker is connected for longer than an idle sequencer lasts.
func TestDispatcherKeepsTime(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(1, 1)
		c.settle(0, dispatch.Settlement{Verb: dispatch.Retry, Receipts: c.receive(0, 0), Delay: 40 * time.Second})
		c.elapse(39 * time.Second)
		if early, due := c.receive(1, 0), c.receive(1, 2*time.Second); early != nil || due == nil {
			c.Errorf("before the end of the delay: %v; after it: %v", early, due)
		}
	})
}

// A takeover must neither shorten a long delay nor start it again.
func TestDispatcherPassesTimeOn(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		c.fill(1, 1)
		c.settle(0, dispatch.Settlement{Verb: dispatch.Retry, Receipts: c.receive(0, 0), Delay: 70 * time.Second})
		c.elapse(65 * time.Second)
		defer lose(c.nodes[0].process.host)()
		if early, due := c.receive(1, 4*time.Second), c.receive(1, 10*time.Second); early != nil || due == nil {
			c.Errorf("before the end of the delay: %v; after it: %v", early, due)
		}
	})
}

// A worker on a node without replicas must wait at most once for a member that has fallen silent.
func TestDispatcherWithSilentMember(t *testing.T) {
	withCrew(t, 2*time.Millisecond, func(c *crew) {
		const entries = 30
		c.fill(entries, keyCount)
		c.elapse(100 * time.Millisecond)
		defer cutOff(c.nodes[2].process.host)()
		began := time.Now()
		for range entries {
			c.settle(3, dispatch.Settlement{Verb: dispatch.Ack, Receipts: c.receive(3, 0)})
		}
		if took := time.Since(began); took > 2*time.Second {
			c.Errorf("%d entries take %v", entries, took)
		}
	})
}

// A delivery that is committed, but whose answer is lost with the dispatcher, must still reach its worker.
func TestDispatcherRepeatsLostAnswer(t *testing.T) {
	withCrew(t, roundTrip, func(c *crew) {
		c.receive(1, 0) // opens the pipe
		c.fill(1, 1)
		c.elapse(3 * roundTrip)
		got := make(chan []dispatch.Receipt)
		go func() { got <- c.receive(1, 0) }()
		c.elapse(roundTrip * 5 / 4) // the other members have the record, and their answers are on the way
		defer lose(c.nodes[0].process.host)()
		if receipts := <-got; len(receipts) != 1 {
			c.Errorf("the worker has got %v", receipts)
		}
	})
}
