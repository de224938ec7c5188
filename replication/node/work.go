package node

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// Idle maps each stream with unfinished work of some kind to the time for which that work has made no progress.
type Idle map[replication.StreamID]time.Duration

// Work describes what a node has yet to finish.
type Work struct {
	Claims  Idle // without the time spent waiting for other claims and their leases
	Appends Idle
	// Repairs lists the replicas with gaps. All repairs share the links and the repair rate. So a replica that waits
	// for its turn counts as making progress while any other one does.
	Repairs Idle
	// SinceRepair is the time since any repair has advanced, or since the node's start.
	SinceRepair time.Duration
}

// workLog is where the owners record their work. Reading it does not involve the owners, so it also reveals an owner
// that hangs.
type workLog struct {
	writers  sync.Map  // has each *Writer that has not ended as a key
	gaps     sync.Map  // StreamID -> replication.Time: since when the replica has gaps
	givenUp  sync.Map  // StreamID -> givenUp
	repaired busySince // restarts whenever a gap shrinks, or its entries move on a slow link
}

// givenUp describes a claim that has ended without an answer. The stream's next claim inherits its idle time.
// Otherwise a client that retries with a short timeout would hide the fact that none of its claims succeeds.
type givenUp struct {
	at   replication.Time
	idle time.Duration
}

const (
	// retryWithin is how soon a claim must follow one that was given up to count as its retry.
	retryWithin = 5 * time.Second
	// longestHoldOff exceeds the time for which a replica keeps other claims away after a promise. So a claim that has
	// to wait longer is waiting for a lease.
	longestHoldOff = time.Second
)

// Work returns the node's unfinished work. It never blocks.
func (n *Node) Work() Work {
	log, now := &n.work, n.config.Clock.Now()
	work := Work{Claims: Idle{}, Appends: Idle{}, Repairs: Idle{}, SinceRepair: log.repaired.age(n.config.Clock)}
	for key := range log.writers.Range {
		w := key.(*Writer)
		idle := work.Claims
		if w.work.served.Load() {
			idle = work.Appends
		}
		if age := w.work.since.age(n.config.Clock); age > 0 {
			idle[w.stream] = max(idle[w.stream], age)
		}
	}
	for id, since := range log.gaps.Range {
		work.Repairs[id.(replication.StreamID)] = min(now.Sub(since.(replication.Time)), work.SinceRepair)
	}
	for id, claim := range log.givenUp.Range {
		if now.Sub(claim.(givenUp).at) > retryWithin {
			log.givenUp.CompareAndDelete(id, claim)
		}
	}
	return work
}

func (log *workLog) claimBegan(w *Writer, now replication.Time) {
	w.work.since.begin(now)
	log.writers.Store(w, nil)
}

// inherit adds the idle time of a claim that was given up to that of w. It is called after each step of w, because
// the earlier claim may end only after its retry has begun.
func (log *workLog) inherit(w *Writer, now replication.Time) {
	if last, ok := log.givenUp.LoadAndDelete(w.stream); ok && now.Sub(last.(givenUp).at) <= retryWithin {
		w.work.since.begin(min(w.work.since.start(), now.Add(-last.(givenUp).idle)))
	}
}

func (log *workLog) claimEnded(w *Writer, now replication.Time, cause replication.Cause) {
	log.writers.Delete(w)
	if !w.work.served.Load() && (cause == replication.CauseClosed || cause == replication.CauseNoQuorum) {
		log.givenUp.Store(w.stream, givenUp{at: now, idle: now.Sub(w.work.since.start())})
	}
}

func (log *workLog) gapsChanged(id replication.StreamID, before, after []replication.Gap, clock Clock) {
	if entriesIn(after) < entriesIn(before) {
		log.repaired.begin(clock.Now())
	}
	switch {
	case len(before) == 0 && len(after) > 0:
		log.gaps.Store(id, clock.Now())
	case len(before) > 0 && len(after) == 0:
		log.gaps.Delete(id)
	}
}

func entriesIn(gaps []replication.Gap) (n replication.EntryID) {
	for _, g := range gaps {
		n += g.Hi - g.Lo + 1
	}
	return n
}

// writerWork follows the progress of a claim, and then that of its appends. Only the owner changes it.
type writerWork struct {
	served atomic.Bool
	since  busySince // when the work last made progress; unset while there is nothing to do

	// heldAt is when a replica last said that the claim has to wait, and heldFor is how long that wait was going to
	// last.
	heldAt  replication.Time
	heldFor time.Duration
}

// stepped looks at the machine after it has been stepped.
func (k *writerWork) stepped(m *replication.Writer) {
	claiming := m.Phase() == replication.Claiming
	switch {
	case !claiming && m.Commit()+1 >= m.Next():
		k.since.end()
	case m.Advanced() > k.since.start():
		k.since.begin(m.Advanced())
	}
	if !claiming && !k.served.Load() {
		k.served.Store(true)
	}
}

// heard takes note of a replica's status while this writer's claim, whose id is the parameter self, does not serve
// yet. A claim that waits behind a serving writer is a standby. It has nothing to do, so its idle time restarts. Behind
// another claim that does not serve either, the idle time only pauses. Otherwise two claims that fail in turn would
// both look like standbys.
func (k *writerWork) heard(s replication.Status, self replication.ClaimID, now replication.Time) {
	switch other := s.Claim != self; {
	case s.Remaining == 0:
	case other && s.Last == s.Promised:
		k.since.begin(now)
	case other, s.Remaining > longestHoldOff:
		paused := min(now.Sub(k.heldAt), k.heldFor)
		k.since.begin(min(now, k.since.start().Add(paused)))
		k.heldAt, k.heldFor = now, s.Remaining
	}
}
