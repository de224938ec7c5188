package sim

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// load appends to a stream on n1, n2 and n3, from n1, one entry each millisecond.
type load struct {
	t       *testing.T
	session *session
	worst   time.Duration // the longest append so far
	failed  []error
}

func newLoad(t *testing.T, s *session) *load {
	l := &load{t: t, session: s}
	_, _, err := s.catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}, Options: state.Options{Lease: 10 * time.Second}})
	if err == nil {
		_, _, err = s.claim(t.Context(), "s", engine.Wait)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// run appends for a while.
func (l *load) run(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; time.Sleep(time.Millisecond) {
		sent := time.Now()
		if _, err := l.session.insert(l.t.Context(), "s", [][]byte{[]byte("1")}, func(r engine.AppendResult) {
			l.worst = max(l.worst, time.Since(sent))
			if r.Err != nil {
				l.failed = append(l.failed, r.Err)
			}
		}); err != nil {
			l.t.Fatal(err)
		}
	}
}

// change changes the members, as n2 asks for it.
func (l *load) change(by *session, members ...string) {
	if _, err := by.catalog.Statements.AlterStream(l.t.Context(), catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: members}}); err != nil {
		l.t.Fatal(err)
	}
}

// changing reports whether the members change now.
func (l *load) changing() bool {
	d, _ := l.session.catalog.Snapshot().Stream("s")
	return d.Config.Old != nil
}

// runChange appends until the members do not change any more.
func (l *load) runChange() {
	for l.run(100 * time.Millisecond); l.changing(); {
		l.run(100 * time.Millisecond)
	}
}

// end releases the claim after the last append.
func (l *load) end() {
	if _, err := l.session.release(context.Background(), "s"); err != nil {
		l.t.Error(err)
	}
	if len(l.failed) > 0 {
		l.t.Errorf("%d appends failed; the first: %v", len(l.failed), l.failed[0])
	}
}

// Appends must go on while the members of a stream change. For each of the two steps the writer takes a new term,
// and appends wait for that: promises, the beginning of the term, and what new members lack.
func TestAppendsWhileMembersChange_Slow(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(4)
		defer shut()
		load := newLoad(t, sessions[0])
		load.run(time.Second)
		usual := load.worst
		for _, members := range [][]string{{"n1", "n2", "n4"}, {"n1", "n3", "n4"}, {"n2", "n3", "n4"}} {
			load.change(sessions[1], members...)
			load.runChange()
			load.run(time.Second)
		}
		load.end()
		if usual > roundTrip+time.Millisecond || load.worst > 4*roundTrip+time.Millisecond {
			t.Errorf("an append takes %v, and %v while the members change", usual, load.worst)
		}
	})
}

// Appends must not wait long for new members that are lost, whenever that happens: the change is taken back.
func TestAppendsOutliveNewMembers_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, loss := range []struct {
		name string
		lose func(*host) (undo func())
		most time.Duration
	}{{"crash", lose, time.Second}, {"cut off", cutOff, 2 * time.Second}} {
		for after := time.Duration(0); after < 20*roundTrip; after += 4 * roundTrip {
			t.Run(fmt.Sprint(loss.name, " after ", after), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					sessions, shut := far(6)
					defer shut()
					hosts := sessions[0].process.host.world.hosts
					load := newLoad(t, sessions[0])
					load.run(time.Second)
					lost := 4
					if sessions[lost].engine.HasClaim(replication.SystemStream) {
						lost = 3
					}
					defer lose(hosts[5])() // so that the copies are never complete
					load.change(sessions[1], "n4", "n5", "n6")
					load.run(after)
					defer loss.lose(hosts[lost])()
					load.runChange()
					load.run(time.Second)
					load.end()
					if load.worst > loss.most {
						t.Errorf("an append takes %v", load.worst)
					}
				})
			})
		}
	}
}

// A new member may restart. The change must not be taken back for that: it may have copied for hours.
func TestNewMemberRestarts_Slow(t *testing.T) {
	longtest.Slow(t)
	for after := time.Duration(0); after < 10*roundTrip; after += 2 * roundTrip {
		synctest.Test(t, func(t *testing.T) {
			sessions, shut := far(4)
			defer shut()
			load := newLoad(t, sessions[0])
			load.run(time.Second)
			load.change(sessions[1], "n4")
			load.run(after)
			start := lose(sessions[3].process.host)
			load.run(20 * time.Millisecond)
			start()
			load.runChange()
			load.end()
			if d, _ := sessions[0].catalog.Snapshot().Stream("s"); len(d.Config.Members) != 1 {
				t.Errorf("after a restart %v after the change, the members are %v", after, d.Config)
			}
		})
	}
}

// A cluster grows from one node to three, and all crash when the catalog has just been given to the new ones. They have
// not heard of that yet, but without them it has no majority any more.
func TestCatalogGrowsInCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{began: time.Now(), over: make(chan struct{}), weights: weights{
			hosts: 1, joining: 2, sync: 10 * time.Microsecond, delay: roundTrip / 2, trip: equal, inOrder: true, lease: time.Second, save: 2, keep: 1,
		}}
		for i := range 3 {
			w.hosts = append(w.hosts, newHost(w, i))
		}
		w.net = newNetwork(w, 3)
		w.hosts[0].start()
		for i := range 9 { // n1 saves the catalog, and trims its log
			if _, _, err := newSession(w.hosts[0].running()).catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: fmt.Sprint("s", i)}); err != nil {
				t.Fatal(err)
			}
		}
		w.weights.save = 1000 // the others do not save it before they crash
		for _, h := range w.hosts[1:] {
			for !h.admitted(w.hosts[0].running()) {
				time.Sleep(time.Millisecond)
			}
			h.start()
		}
		first := newSession(w.hosts[0].running()).catalog
		for changed := first.Watch(); first.Snapshot().System().Old == nil; changed = first.Watch() {
			<-changed
		}
		var restart []func()
		for _, h := range w.hosts {
			restart = append(restart, lose(h))
		}
		for _, start := range slices.Backward(restart) { // n1 is the last, and the others ask where the catalog is
			start()
			time.Sleep(2 * time.Second)
		}
		for _, h := range w.hosts {
			if _, _, err := newSession(h.running()).catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: h.self.Name}); err != nil {
				t.Errorf("no stream can be created on %v: %v", h, err)
			}
		}
		for _, h := range w.hosts {
			h.shut()
		}
		w.within(healing, w.calls.left) // what is left of the processes that have crashed
	})
}

// A node misses a change of the catalog's members, so its replica takes nothing from the writer any more. It must catch
// up soon although it has no clients: a change of members may wait for it.
func TestIdleNodeMissesMoveOfCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		weights := calm(5, equal)
		weights.unlimited = true // or else retention would refresh the catalog
		sessions, shut := startWorld(0, weights)
		defer shut()
		first, net := sessions[0].catalog, sessions[0].process.host.world.net
		isolate := func(by int) {
			for i := range 4 {
				net.cut(i, 4, by)
				net.cut(4, i, by)
			}
		}
		isolate(1)
		if err := first.Statements.SizeSystem(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Second)
		isolate(-1)
		time.Sleep(10 * time.Second)
		if now, there := first.Snapshot().Version(), sessions[4].catalog.Snapshot().Version(); there != now {
			t.Errorf("the catalog has version %d, and %d on n5", now, there)
		}
	})
}
