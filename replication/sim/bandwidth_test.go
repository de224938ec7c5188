package sim

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// TestSlowSeeds_Slow runs worlds with bandwidth. Those of TestSeeds have none.
func TestSlowSeeds_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for seed := range longtest.Or[uint64](50, 500) {
		check(t, Run(Options{Seed: seed, Slow: true, Last: 100}))
	}
}

// slowScene is a world of three members at 10 Mbit/s, in which only the test acts.
type slowScene struct {
	*world
	t *testing.T
}

const (
	sceneRate  = 10 * megabit
	sceneLease = 2 * time.Second
)

func newSlowScene(t *testing.T) slowScene {
	w := newWorld(Options{Seed: 1, Nodes: 3, Slow: true, Without: NoFaults})
	w.idle, w.weights.quiet, w.weights.delayMax = math.MaxInt64, 0, 5*time.Millisecond
	w.weights.payloadMax, w.weights.proposalDeadline = 16_000, time.Second
	b := w.bandwidth
	b.scale, b.diskRate = 1000, 100e6
	w.weights.limits = b.defaultLimits()
	for from := range maxHosts {
		for to := range maxHosts {
			b.wires[from][to].rate = sceneRate
		}
	}
	return slowScene{w, t}
}

// await fails the test unless done holds within a time.
func (s slowScene) await(what string, within time.Duration, done func() bool) {
	s.t.Helper()
	began := s.now
	s.run(math.MaxInt, func() bool { return done() || s.now > began+instant(within) })
	if s.failure != nil || !done() {
		s.t.Fatalf("not within %v: %s; failure: %v", within, what, s.failure)
	}
	s.t.Logf("after %v: %s", time.Duration(s.now-began), what)
}

// lead returns a writer on a host.
func (s slowScene) lead(host int) *session {
	writer := s.open(s.hosts[host], replication.ClaimWait, sceneLease, time.Hour)
	s.await("a writer", time.Second, writer.serving)
	return writer
}

// appendLarge proposes a group of 16 MB, with a timeout of a second.
func (s slowScene) appendLarge(writer *session, entries int) {
	group := make([][]byte, entries)
	for i := range group {
		group[i] = payload(len(s.ledger.proposals), i, entries, filler[:16_000/entries-64])
	}
	writer.propose(group, s.weights.proposalDeadline)
}

// largeTime is how long such a group takes on a link.
var largeTime = timeFor(16e6, sceneRate)

func (s slowScene) checkCarried(most int) {
	s.t.Helper()
	if carried := s.bandwidth.traffic.carried; carried > most {
		s.t.Errorf("the links have carried %d bytes, want at most %d", carried, most)
	}
}

// TestSlowAppend fails if a writer loses its lease, refuses a group, or gives one up while a large group is on its way.
func TestSlowAppend(t *testing.T) {
	s := newSlowScene(t)
	writer := s.lead(0)
	s.appendLarge(writer, 1)
	// By then it has taken longer than a writer would wait for slow disks.
	s.await("most of it is sent", largeTime, func() bool { return s.now > instant(largeTime*3/4) })
	if w := writer.writer; w.Period() != 0 || w.ValidUntil() < writer.host.now() {
		t.Error("the lease has lapsed")
	}
	writer.propose([][]byte{payload(1, 0, 1, nil)}, time.Second)
	writer.close(true)
	s.await("the release", largeTime, func() bool { return !writer.alive() })
	for _, q := range s.ledger.proposals {
		if q.reply.Outcome != replication.Applied {
			t.Errorf("a group is %v: %v", q.reply.Outcome, q.reply.Why)
		}
	}
	s.checkCarried(2 * 17e6)
}

// newTakeover returns a scene whose writer has died with the first host. Only the second host has its last group.
func newTakeover(t *testing.T, entries int) slowScene {
	s := newSlowScene(t)
	writer := s.lead(0)
	s.link(0, 2).cut++
	s.appendLarge(writer, entries)
	s.await("the commit", 2*largeTime, func() bool { return len(writer.open) == 0 })
	s.hosts[0].crash()
	return s
}

// TestSlowClaimsWithForce fails if two such claims keep each other from putting the tail back.
func TestSlowClaimsWithForce(t *testing.T) {
	s := newTakeover(t, 1)
	first := s.open(s.hosts[1], replication.ClaimForce, sceneLease, time.Hour)
	half := s.now + instant(largeTime/2)
	s.await("a part is put back", largeTime, func() bool { return s.now > half })
	second := s.open(s.hosts[1], replication.ClaimForce, sceneLease, time.Hour)
	s.await("the interruption", time.Second, func() bool { return !first.writer.Elected() })
	first.step(replication.Received{Envelope: replication.Envelope{From: 3, Msg: replication.Underway{}}}) // a late one
	s.await("the second leads", 2*sceneLease+largeTime, second.serving)
	s.await("the first leads", 2*sceneLease, first.serving)
}

// TestSlowForceBesideHungDisk is the same with a third replica whose disk hangs. It promises each term, but never
// begins it, and so grants no lease. That must not look like a free replica.
func TestSlowForceBesideHungDisk(t *testing.T) {
	s := newSlowScene(t)
	writer := s.lead(1)
	mend := s.hosts[1].cutOff()
	s.appendLarge(writer, 1)
	s.pass(time.Second)
	writer.close(false)
	mend()
	s.hosts[0].hangDisk()
	first := s.open(s.hosts[1], replication.ClaimForce, sceneLease, time.Hour)
	s.pass(largeTime / 2)
	second := s.open(s.hosts[1], replication.ClaimForce, sceneLease, time.Hour)
	s.await("the second leads", 2*sceneLease+largeTime, second.serving)
	s.await("the first leads", 2*sceneLease, first.serving)
}

// TestSlowTakeover fails if a takeover needs more than the lease and twice the time of the tail's bytes. The standbys
// have to read the tail, or to put it back, or they compete.
func TestSlowTakeover(t *testing.T) {
	for _, entries := range []int{1, 100} {
		for _, hosts := range [][]int{{2}, {1}, {2, 2, 1}} {
			t.Run(fmt.Sprint(entries, hosts), func(t *testing.T) {
				s := newTakeover(t, entries)
				for _, host := range hosts {
					s.open(s.hosts[host], replication.ClaimWait, sceneLease, time.Hour)
				}
				s.await("a new writer", sceneLease+2*largeTime, func() bool { return s.coverage.Paths[pathServing] == 2 })
				s.checkCarried(2 * 17e6)
			})
		}
	}
}

// TestSlowBackfill fails if a replica does not get an entry that takes longer than its timeout, on the link or on the
// disks of the others.
func TestSlowBackfill(t *testing.T) {
	for diskRate, copies := range map[float64]int{100e6: 1, 5e6: 2} {
		s := newSlowScene(t)
		s.hosts[2].crash()
		writer := s.lead(0)
		s.appendLarge(writer, 1)
		s.await("the commit", 2*largeTime, func() bool { return len(writer.open) == 0 })
		writer.step(replication.Evict{})
		s.bandwidth.diskRate = diskRate
		s.hosts[2].start()
		s.await("the repair", 2*largeTime, func() bool { return s.hosts[2].disk.durable.entry(1) != nil })
		s.await("idle links", time.Hour, func() bool { return s.now > instant(10*largeTime) })
		s.checkCarried((1 + copies) * 17e6)
	}
}
