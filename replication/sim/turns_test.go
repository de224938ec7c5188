package sim

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// inCalmWorlds runs a test in worlds without faults, from a local network to one between continents. Each message takes
// between half of oneWay and all of it.
func inCalmWorlds(t *testing.T, test func(t *testing.T, w *world, oneWay time.Duration)) {
	for seed := range longtest.Or[uint64](12, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := calmWorld(seed)
			oneWay := [...]time.Duration{200 * time.Microsecond, 5 * time.Millisecond, 80 * time.Millisecond}[seed%3]
			w.weights.delayMin, w.weights.delayMax = oneWay/2, oneWay
			test(t, w, oneWay)
			if w.failure != nil {
				t.Fatal(w.failure)
			}
		})
	}
}

// until returns how long it takes until done.
func (w *world) until(t *testing.T, done func() bool) time.Duration {
	t.Helper()
	began := w.now
	w.run(math.MaxInt, func() bool { return done() || w.now > began+instant(10*time.Second) })
	if !done() {
		t.Fatalf("no progress: %v", w.failure)
	}
	return time.Duration(w.now - began)
}

// waiter starts the waiting claim of program i.
func (w *world) waiter(i int) *session {
	return w.open(w.hosts[i%len(w.hosts)], replication.ClaimWait, time.Hour, time.Hour)
}

// lineUp returns a writer and n-1 claims that have begun to wait one after the other.
func (w *world) lineUp(n int) (line []*session) {
	for range n {
		w.nonce = w.rand.Uint64() // or the nonces would tell the order
		line = append(line, w.waiter(w.rand.IntN(maxHosts)))
		w.pass(between(w.rand, 600*time.Millisecond, 700*time.Millisecond))
	}
	return line
}

// appendTime is the mean time of some appends.
func (s *session) appendTime(t *testing.T) (mean time.Duration) {
	const appends = 10
	for range appends {
		for len(s.open) == 0 { // some proposals are wrong on purpose
			s.propose(s.world.group(), 0)
		}
		mean += s.world.until(t, func() bool { return len(s.open) == 0 }) / appends
	}
	return mean
}

// Claims must get the stream in the order of their arrival, each within the time of five appends after a release.
func TestTurnsInOrder(t *testing.T) {
	inCalmWorlds(t, func(t *testing.T, w *world, _ time.Duration) {
		line := w.lineUp(6)
		for i, next := range line[1:] {
			before := line[i].appendTime(t)
			line[i].close(true)
			took := w.until(t, next.serving)
			one := max(before, next.appendTime(t))
			t.Logf("hand-over in %.1f appends", float64(took)/float64(one))
			if took > 5*one {
				t.Errorf("the hand-over takes %v, and an append %v", took, one)
			}
		}
	})
}

// Programs that claim again as soon as they have released must get equal shares, and no release may end as fenced.
func TestTurnsAreFair_Slow(t *testing.T) {
	longtest.Slow(t)
	const programs, share = 20, 10
	inCalmWorlds(t, func(t *testing.T, w *world, _ time.Duration) {
		sessions, turns := make([]*session, programs), make([]int, programs)
		for i := range sessions {
			sessions[i] = w.waiter(i)
		}
		takeTurn := func() {
			w.until(t, func() bool { return slices.ContainsFunc(sessions, (*session).serving) })
			i := slices.IndexFunc(sessions, (*session).serving)
			turns[i]++
			sessions[i].propose(w.group(), 0)
			sessions[i].close(true)
			w.until(t, func() bool { return !sessions[i].alive() })
			if phase := sessions[i].phase; phase != replication.Closed {
				t.Fatalf("a release ends as %v", phase)
			}
			sessions[i] = w.waiter(i)
		}
		// At first all compete for a free stream. On a fast network, a loser of that race can miss several rounds.
		for slices.Min(turns) == 0 {
			takeTurn()
			if slices.Max(turns) == share {
				t.Fatalf("a program does not get its first turn: %v", turns)
			}
		}
		clear(turns)
		for range programs * share {
			takeTurn()
		}
		t.Logf("turns: %v", turns)
		if slices.Min(turns) < share*9/10 {
			t.Error("a program gets less than 90% of its share")
		}
	})
}

// Claims that die without a word, however many, must delay the next by less than 200 ms.
func TestTurnsOfTheDead(t *testing.T) {
	inCalmWorlds(t, func(t *testing.T, w *world, oneWay time.Duration) {
		line := w.lineUp(6)
		for _, s := range line[1:4] {
			s.lost()
			s.host.sessions = slices.DeleteFunc(s.host.sessions, func(other *session) bool { return other == s })
		}
		line[0].close(true)
		undelayed := 2 * oneWay // the release and the call
		if took := w.until(t, func() bool { return line[4].term > 0 }); took >= undelayed+200*time.Millisecond {
			t.Errorf("the next claim asks for promises after %v", took)
		}
		w.until(t, line[4].serving)
	})
}
