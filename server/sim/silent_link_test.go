package sim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// silences has the ways in which the link between two nodes, counted from 0, can fall silent.
var silences = map[string]func(net *network, from, to, by int){
	"both ways": func(net *network, from, to, by int) { net.cut(from, to, by); net.cut(to, from, by) },
	"requests":  func(net *network, from, to, by int) { net.cut(from, to, by) },
	"answers":   func(net *network, from, to, by int) { net.cut(to, from, by) },
}

// A silent link to a sequencer that keeps its lease must stop appends for less than three leases.
func TestSilentLink(t *testing.T) {
	for way, silence := range silences {
		for _, sender := range []int{2, 3} { // a member, and another node
			t.Run(fmt.Sprintf("%s/n%d", way, sender+1), func(t *testing.T) {
				withShared(t, 2*time.Millisecond, func(s *sharing) {
					s.elapse(roundTrip)
					defer s.keepAppending(0)()
					s.must(s.append(sender, s.next(1)))
					net := s.nodes[0].process.host.world.net
					silence(net, sender, 0, 1)
					defer silence(net, sender, 0, -1)
					patient := s.next(2)
					patient.Timeout = 2 * deadTime // so its pipe breaks first
					began, first := time.Now(), s.start(s.session(sender), patient)
					s.elapse(time.Second)
					version := s.must(s.append(sender, s.next(2))).Versions[0]
					s.Logf("appends stop for %v", time.Since(began))
					if version != 2 || time.Since(began) >= 3*s.desc.ClaimLease() {
						s.Errorf("the second append gets version %d after %v", version, time.Since(began))
					}
					if r := <-first; way != "answers" || engine.KindOf(r.Err) != engine.KindUnknown {
						s.must(r)
					}
					if version := s.must(s.append(sender, s.next(2))).Versions[0]; version != 3 {
						s.Errorf("the third append gets version %d", version)
					}
				})
			})
		}
	}
}

// Appends must succeed once each and in order if a silent link returns, however that falls with the detour. They are equal to
// those of the sequencer's own node, so the log cannot decide about them.
func TestSilentLinkReturns(t *testing.T) {
	for way, silence := range silences {
		for lasts := 2 * time.Second; lasts < silentFor; lasts += 300 * time.Millisecond {
			t.Run(fmt.Sprint(way, " for ", lasts), func(t *testing.T) {
				withShared(t, 2*time.Millisecond, func(s *sharing) {
					s.elapse(roundTrip)
					defer s.keepAppending(0)()
					s.must(s.append(2, s.next(1)))
					silence(s.world().net, 2, 0, 1)
					time.AfterFunc(lasts, func() { silence(s.world().net, 2, 0, -1) })
					session := s.session(2)
					results := []<-chan sequencer.Result{s.start(session, s.next(2)), s.start(session, s.next(2))}
					s.elapse(time.Second)
					results = append(results, s.start(session, s.next(2)))
					rival := s.must(s.append(0, s.next(2))).Versions[0]
					want := slices.DeleteFunc([]int64{1, 2, 3, 4}, func(v int64) bool { return v == rival })
					for i, result := range results {
						if got := s.must(<-result).Versions[0]; got != want[i] {
							s.Errorf("append %d gets version %d, want %d", i+1, got, want[i])
						}
					}
				})
			})
		}
	}
}

// Overdue answers must reach the right appends, although one has waited for the archive since before or during the silence.
func TestOverdueAppendIsAside(t *testing.T) {
	for _, before := range []time.Duration{0, storeTime / 2} {
		withDormant(t, 2, 3, func(s *sharing) {
			defer s.keepDoing(func() { s.append(0, s.events(0, active)) })()
			dormant := s.start(s.session(3), s.events(0, 1))
			s.elapse(before)
			s.world().net.cut(0, 3, 1)
			time.AfterFunc(4*time.Second, func() { s.world().net.cut(0, 3, -1) })
			fresh := s.must(s.append(3, s.events(0, 7)))
			if got := slices.Concat(s.must(<-dormant).Versions, fresh.Versions); !slices.Equal(got, []int64{4, 1}) {
				s.Errorf("the versions are %v", got)
			}
		})
	}
}

// An overdue append must fail at its own timeout, and stop the later ones of its session.
func TestOverdueAppendTimesOut(t *testing.T) {
	withShared(t, 2*time.Millisecond, func(s *sharing) {
		s.elapse(roundTrip)
		defer s.keepAppending(0)()
		s.must(s.append(2, s.next(1)))
		s.world().net.cut(0, 2, 1)
		defer s.world().net.cut(0, 2, -1)
		session, req := s.session(2), s.next(2)
		req.Timeout = 4 * time.Second
		began, overdue := time.Now(), s.start(session, req)
		s.elapse(time.Second)
		later := s.start(session, s.next(2))
		if err := (<-overdue).Err; engine.KindOf(err) != engine.KindUnknown || time.Since(began) != req.Timeout {
			s.Errorf("after %v: %v", time.Since(began), err)
		}
		if err := (<-later).Err; !errors.Is(err, sequencer.ErrBehind) {
			s.Errorf("the later append: %v", err)
		}
	})
}

// In these cases a sender must not leave its pipe, which would cost a search of the log and gain nothing.
func TestPipeIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		unheard           []int // by the sender
		before, meanwhile time.Duration
	}{
		"a short silence":           {[]int{0}, 0, 1600 * time.Millisecond},
		"the end of a long silence": {[]int{0}, 3 * time.Second, 800 * time.Millisecond},
		"no detour":                 {[]int{0, 1, 2}, 0, 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withShared(t, 2*time.Millisecond, func(s *sharing) {
				s.elapse(roundTrip)
				defer s.keepAppending(0)()
				s.must(s.append(3, s.next(1)))
				net := s.nodes[0].process.host.world.net
				for _, node := range c.unheard {
					net.cut(node, 3, 1)
					time.AfterFunc(c.before+c.meanwhile, func() { net.clear(node, 3) })
				}
				s.elapse(c.before)
				opened := s.nodes[3].process.pipes.Load()
				s.must(s.append(3, s.next(2)))
				if more := s.nodes[3].process.pipes.Load() - opened; more > 0 {
					s.Errorf("the sender has opened %d more pipes", more)
				}
			})
		})
	}
}

// Appends to a table wait while its sequencer reserves numbers, so the same limit holds for a change of the catalog.
func TestSilentLinkToCatalog(t *testing.T) {
	for way, silence := range silences {
		for _, age := range []time.Duration{0, 3 * time.Second} {
			t.Run(fmt.Sprint(way, " after ", age), func(t *testing.T) {
				stageScene(t, calm(3, allNear), func(s *scene) {
					id := s.create(time.Second, 1, 2, 3).ID
					writer, followers := s.catalogRoles()
					silence(s.world.net, followers[0]-1, writer-1, 1)
					s.elapse(age)
					began := time.Now()
					_, err := s.on(followers[0]).catalog.Propose(s.Context(), "claim", &state.LeaseNoted{ID: id, Lease: time.Minute})
					if took := time.Since(began); err != nil || took >= 3*time.Second {
						s.Errorf("the change takes %v: %v", took, err)
					}
				})
			})
		}
	}
}
