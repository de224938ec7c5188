package sim

import (
	"math"
	"time"

	"github.com/walle-log/walle/replication"
)

// These limit how long a member that is back may take to fetch what it has missed of a quiet stream.
const (
	toldWithin   = 2 * time.Second // if its node reports the returning link
	untoldWithin = aloneWithin     // otherwise
)

// missClaim is an extra phase that some runs have after healing. The stream stays quiet until its replicas hardly ask
// each other any more. Then one member misses a whole claim, and must catch up in time without a writer.
func (w *world) missClaim() {
	if w.spare() == 0 || w.bandwidth != nil || w.wild || w.rand.IntN(4) > 0 {
		return
	}
	for _, s := range w.sessions {
		if s.alive() {
			s.close(false)
		}
	}
	w.pass(between(w.rand, time.Minute, 30*time.Minute))

	members := w.rand.Perm(len(w.config.Members))
	absent, writer := w.hosts[members[0]], w.hosts[members[1]]
	mend := absent.cutOff()
	w.appendOnce(writer)
	w.pass(logBetween(w.rand, time.Second, 5*time.Minute))
	mend()
	limit := untoldWithin
	if w.rand.IntN(2) == 0 {
		limit = toldWithin
		absent.stepReplica(replication.LinkChanged{})
	}
	w.covered(pathMissedClaim)
	if !w.within(limit, func() bool { return w.differences() == "" }) {
		w.fail(CheckConverge, "%v after %v is back: %s", limit, absent.id, w.differences())
	}
}

// appendOnce claims the stream on h, appends a group, and releases the stream.
func (w *world) appendOnce(h *host) {
	s := w.open(h, replication.ClaimWait, w.weights.leases[0], claimWithin)
	if !w.within(claimWithin, s.serving) {
		w.fail(CheckProgress, "%v does not get a quiet stream for %v", s.claim, claimWithin)
		return
	}
	s.propose(w.group(), 0)
	s.close(true)
	if !w.within(appendWithin, func() bool { return !s.alive() }) {
		w.fail(CheckProgress, "%v does not end for %v", s.claim, appendWithin)
	}
}

// within runs the world until the given function returns true, but for at most the duration d. It reports whether the
// function has returned true.
func (w *world) within(d time.Duration, happened func() bool) bool {
	end := w.now + instant(d)
	w.scheduleAt(end, event{kind: eventResume}) // it does nothing, since the host is not paused
	w.run(math.MaxInt, func() bool { return w.now >= end || happened() })
	return happened()
}

// pass lets time go by.
func (w *world) pass(d time.Duration) { w.within(d, func() bool { return false }) }
