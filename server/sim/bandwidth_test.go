package sim

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/sequencer"
)

const (
	slowLink   = 10 * megabit
	largeBytes = 8_000_000
	largeTime  = largeBytes * time.Second / slowLink // 6.4 s
)

// slowLinks returns a cluster of four nodes.
func slowLinks() weights {
	w := calm(4, func(_, _ int) time.Duration { return 2 * time.Millisecond })
	w.shared, w.keyed, w.delay = true, true, time.Millisecond
	w.bandwidth = bandwidth{link: slowLink, disk: 100e6}
	return w
}

// transfers fails if work takes much longer than some transfers of largeBytes in a row, or if the links carry much more than
// so many copies.
func (s *scene) transfers(inARow, copies int, work func()) {
	s.Helper()
	began, before := time.Now(), s.carried()
	work()
	took, carried := time.Since(began), s.carried()-before
	s.Logf("%v, %d kB", took, carried/1000)
	if took > time.Duration(inARow)*largeTime*5/4+2*time.Second || carried > copies*largeBytes*5/4 {
		s.Errorf("want about %v and %d kB", time.Duration(inARow)*largeTime, copies*largeBytes/1000)
	}
}

func (s *scene) carried() (bytes int) {
	s.world.net.mu.Lock()
	defer s.world.net.mu.Unlock()
	for _, links := range s.world.net.links {
		for _, l := range links {
			bytes += l.carried
		}
	}
	return bytes
}

// share creates a shared stream with one entry. Its sequencer is on n1.
func (s *scene) share(name string, members ...int) state.Desc {
	s.Helper()
	req := state.CreateRequest{Name: name, Members: s.names(members...)}
	req.Schema = s.world.schema()
	req = s.world.share(req, 0)
	req.Lease = time.Second
	d, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), req)
	s.must(err)
	s.elapse(time.Second) // all nodes hear of it
	s.must(<-s.publish(1, d, 1))
	return d
}

// publishTimeout is much shorter than largeTime.
const publishTimeout = 2 * time.Second

// publish starts to append a row through a node. Rows of different sizes have different keys.
func (s *scene) publish(n int, d state.Desc, bytes int) <-chan error {
	b := row.NewBuilder(nil)
	b.Add(fmt.Append(nil, bytes))
	b.Add(make([]byte, bytes))
	b.Add(make([]byte, 8))
	done := make(chan error, 1)
	req := sequencer.Request{Stream: d.ID, Name: d.Name, Rows: [][]byte{b.Bytes()}, Timeout: publishTimeout}
	s.must(s.host(n).running().shared().NewSession().Append(s.Context(), req, func(r sequencer.Result) { done <- r.Err }))
	return done
}

// A large append through another node must outlast its timeout, and must neither fail the one behind it nor hold up
// those of another stream.
func TestSlowLinkToSequencer(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		d, other := s.share("s", 1, 2, 3), s.share("other", 1, 2, 3)
		for _, d := range []state.Desc{d, other} {
			s.must(<-s.publish(1, d, 1))
			s.must(<-s.publish(4, d, 1))
		}
		s.transfers(2, 3, func() {
			large := s.publish(4, d, largeBytes)
			s.elapse(time.Millisecond)
			behind := s.publish(4, d, 1)
			for ; len(large) == 0; s.elapse(100 * time.Millisecond) {
				began := time.Now()
				s.must(<-s.publish(4, other, 1))
				if took := time.Since(began); took > time.Second {
					s.Fatalf("an append to another stream takes %v", took)
				}
			}
			s.must(<-large)
			s.must(<-behind)
		})
	})
}

// A transfer must not carry a request past awaitDecided.
func TestSlowLinkAndSettle(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		d := s.share("s", 1, 2, 3)
		large := s.publish(4, d, largeBytes)
		settle := sequencer.Request{Stream: d.ID, Name: d.Name, Timeout: publishTimeout}
		s.must(awaitDecided(s.Context(), s.host(1).running().shared(), settle))
		err := <-large
		s.elapse(3 * largeTime)
		if engine.KindOf(err) != engine.KindNoQuorum || s.tail(1, d.ID) != 1 {
			s.Errorf("the append ends with %v, and the stream with entry %d", err, s.tail(1, d.ID))
		}
	})
}

// Another node must not take the stream from a sequencer that is receiving a large request.
func TestSlowLinkKeepsSequencer(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		d := s.share("s", 1, 2, 3)
		s.transfers(2, 3, func() {
			large := s.publish(4, d, largeBytes)
			s.elapse(largeTime / 2)
			s.must(<-s.publish(2, d, 1))
			s.must(<-large)
		})
	})
}

// A request must still time out once its transfer stands still.
func TestSlowLinkStalls(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		large := s.publish(4, s.share("s", 1, 2, 3), largeBytes)
		s.elapse(largeTime / 2)
		defer s.deafen(1, 4)()
		began := time.Now()
		if err := <-large; engine.KindOf(err) != engine.KindUnknown || time.Since(began) > publishTimeout+time.Second {
			s.Errorf("the append ends after %v with %v", time.Since(began), err)
		}
	})
}

// The claims that nodes make by themselves must wait for a large tail.
func TestSlowLinkTakeover(t *testing.T) {
	for name, takeOver := range map[string]func(*scene, state.Desc){
		"sequencer": func(s *scene, d state.Desc) {
			s.await("an append succeeds", func() bool { return <-s.publish(3, d, 1) == nil })
		},
		"reader": func(s *scene, d state.Desc) {
			_, err := s.on(3).engine.Bounds(s.withTimeout(), d.ID, d.Config)
			s.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			stageScene(t, slowLinks(), func(s *scene) {
				d := s.share("s", 1, 2, 3)
				s.deafen(3, 1)
				s.publish(1, d, largeBytes)
				s.await("n2 has the entry", func() bool { return s.tail(2, d.ID) == 2 })
				s.crash(1)
				s.elapse(100 * time.Millisecond)
				s.transfers(1, 1, func() { takeOver(s, d) })
			})
		})
	}
}

// A program must get the stream although it gives up each claim long before the tail has crossed the link. A claim on n3
// has to fetch the tail, and one on n2 has to send it.
func TestSlowLinkImpatientClaims(t *testing.T) {
	for name, program := range map[string]struct {
		nodes []int
		token bool
	}{
		"fetch": {nodes: []int{3}}, "send": {nodes: []int{2}},
		"send with token": {[]int{2}, true}, "both with token": {[]int{2, 3}, true},
	} {
		t.Run(name, func(t *testing.T) {
			stageScene(t, slowLinks(), func(s *scene) {
				d := s.share("s", 1, 2, 3)
				s.deafen(3, 1)
				s.publish(1, d, largeBytes)
				s.await("n2 has the entry", func() bool { return s.tail(2, d.ID) == 2 })
				s.crash(1)
				req, tries := engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Second, FinishTakeover: true}, 0
				s.transfers(3, 3, func() {
					s.await("a claim succeeds", func() bool {
						ctx, cancel := context.WithTimeout(s.Context(), publishTimeout)
						defer cancel()
						tries++
						if program.token {
							req.Attempt.Number++
						}
						c, err := s.on(program.nodes[tries%len(program.nodes)]).engine.Claim(ctx, req)
						return err == nil && c.Tail() == 2 && c.Release(s.Context()) == nil
					})
				})
			})
		})
	}
}

// A read that waits for a commit must not take members that answer slowly for a lost majority.
func TestSlowLinkLateAnswers(t *testing.T) {
	stageScene(t, calm(3, func(_, _ int) time.Duration { return 300 * time.Millisecond }), func(s *scene) {
		d := s.create(10*time.Second, 1, 2, 3)
		writer := s.claim(1)
		s.deafen(3, 1)
		_, err := writer.insert(s.Context(), "s", [][]byte{[]byte("1")}, func(engine.AppendResult) {})
		s.must(err)
		s.await("n2 has the entry", func() bool { return s.tail(2, d.ID) == 1 })
		s.elapse(20 * time.Millisecond) // until n2 has synced it
		s.crash(1)
		if point, err := s.on(2).engine.ReadPoint(s.withTimeout(), d.ID, d.Config); err != nil || point != 1 {
			s.Errorf("the read point is %d: %v", point, err)
		}
	})
}

// A follower without a replica must get a large entry, although its heartbeats keep interrupting the read.
func TestSlowLinkTail(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		d := s.share("s", 1)
		s.must(<-s.publish(1, d, largeBytes))
		scan, err := s.on(4).engine.Read(s.Context(), engine.ReadRequest{Stream: d.ID, Config: d.Config, From: 2, Follow: true})
		s.must(err)
		defer scan.Close()
		s.transfers(1, 1, func() {
			s.await("the entry has arrived", func() bool {
				ctx, cancel := context.WithTimeout(s.Context(), 250*time.Millisecond)
				defer cancel()
				return scan.Next(ctx)
			})
		})
	})
}

// A dispatcher without a replica of its stream must be able to read the key of a large entry.
func TestSlowLinkWorker(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		req := consumer.CreateRequest{Stream: s.share("s", 1), From: consumer.End,
			Workers: &state.Workers{Ordered: true, Retries: state.DefaultRetries()}}
		req.Name, req.Members = crewName, s.names(2)
		log, _, err := consumer.Service{Catalog: s.on(1).catalog, Engine: s.on(1).engine}.Create(s.Context(), req)
		s.must(err)
		s.must(<-s.publish(1, req.Stream, largeBytes))
		s.transfers(1, 1, func() {
			b, err := s.host(1).running().dispatch.Receive(s.withTimeout(), dispatch.Target{Log: log, Timeout: publishTimeout},
				dispatch.Demand{Worker: queue.Worker{Token: 1}, Limit: 1})
			s.must(err)
			defer b.Close()
			if !b.Next(s.Context()) {
				s.Errorf("no entry is delivered: %v", b.Err())
			}
		})
	})
}

// A move must copy a large entry once, and must not be reverted.
func TestSlowLinkMove(t *testing.T) {
	stageScene(t, slowLinks(), func(s *scene) {
		s.must(<-s.publish(1, s.share("s", 1), largeBytes))
		s.transfers(1, 1, func() {
			s.move(4)
			s.await("the stream has moved", func() bool { return !s.stream().Config.Has(s.host(1).self.ID) })
		})
	})
}

// A new node must get a large saved catalog, although the others save newer ones meanwhile.
func TestSlowLinkSavedCatalog(t *testing.T) {
	w := slowLinks()
	w.hosts, w.joining, w.save, w.keep = 1, 1, 1, 20
	const scale = 8 // saving a large catalog so often would take long
	w.bandwidth.link /= scale
	stageScene(t, w, func(s *scene) {
		created := 0
		create := func(bytes int) {
			created++
			req := state.CreateRequest{Name: fmt.Sprint("s", created), Members: s.names(1)}
			req.Schema = s.world.schema()
			req.Schema.Columns[payloadColumn].Default = make([]byte, bytes)
			_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), req)
			s.must(err)
		}
		for range largeBytes / scale / 50_000 {
			create(50_000)
		}
		for range 2 * w.keep {
			create(0)
		}
		s.elapse(time.Second)
		s.must(s.on(1).catalog.Statements.Admit(s.Context(), s.host(2).self))
		s.transfers(1, 1, func() {
			s.start(2)
			s.await("n2 has caught up", func() bool {
				create(0)
				s.elapse(2 * time.Second)
				return caughtUp(s.on(2).catalog)
			})
		})
	})
}
