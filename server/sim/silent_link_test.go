package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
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
					began, appended := time.Now(), s.append(sender, s.next(2))
					if way != "answers" || engine.KindOf(appended.Err) != engine.KindUnknown {
						s.must(appended)
					}
					version := s.must(s.append(sender, s.next(2))).Versions[0]
					s.Logf("appends stop for %v", time.Since(began))
					if version != 2 || time.Since(began) >= 3*s.desc.ClaimLease() {
						s.Errorf("the second append gets version %d after %v", version, time.Since(began))
					}
				})
			})
		}
	}
}

// A sender that gave up the pipe in one of these cases would not learn the outcome of its append.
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
				s.must(s.append(3, s.next(2)))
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
