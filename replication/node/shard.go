package node

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// shard holds the machines of some of the streams. The goroutine that holds the mutex named turn is the owner of those
// machines, and steps them in rounds (round.go). The shard's own goroutine holds that mutex except while it sleeps,
// which it does until something arrives or the earliest deadline comes. While it sleeps, another goroutine may take
// the mutex for one round: see attend.
type shard struct {
	node    *Node
	index   int
	inbox   *inbox
	stopped chan struct{} // closed when the owner has ended

	progress   sync.Map // StreamID -> *Progress, for readers
	quarantine sync.Map // StreamID -> error: why the replica is in quarantine; for readers
	aside      sync.Map // StreamID -> []Copy, never changed in place; for readers

	hasBlocked atomic.Bool // the map blocked may contain replicas

	turn      sync.Mutex // guards the fields from here on; never unlocked after shutdown
	replicas  map[replication.StreamID]*replica
	room      Room
	tight     bool                  // see Space.isTight
	blocked   map[*replica]struct{} // see admit
	writers   map[replication.ClaimID]*Writer
	claiming  map[replication.StreamID][]*Writer // the writers that are not ready yet
	serving   map[replication.StreamID]*Writer   // the writer that became ready last, for each stream
	kept      int                                // committed entries that writers keep for replicas that are behind, in bytes
	asks      map[replication.ClaimID]*ask
	deadlines deadlines
	timer     *time.Timer
	armed     replication.Time // when timer fires, or Never
	batching  batching
	pacing    pacing
	round
}

func newShard(n *Node, index int) *shard {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return &shard{
		node:     n,
		index:    index,
		inbox:    newInbox(n.config.Limits),
		stopped:  make(chan struct{}),
		replicas: make(map[replication.StreamID]*replica),
		blocked:  make(map[*replica]struct{}),
		writers:  make(map[replication.ClaimID]*Writer),
		claiming: make(map[replication.StreamID][]*Writer),
		serving:  make(map[replication.StreamID]*Writer),
		asks:     make(map[replication.ClaimID]*ask),
		timer:    timer,
		armed:    replication.Never,
	}
}

// run is the shard's goroutine. When it ends, all waiting callers have an answer.
func (s *shard) run() {
	defer close(s.stopped)
	s.turn.Lock()
	s.runRounds()
	s.shutdown()
}

func (s *shard) runRounds() {
	defer s.stopNodeOnViolation()
	for s.wait() {
		s.yield()
		s.runRound()
	}
}

// wait sleeps until there is something to do; false if the node stops.
func (s *shard) wait() bool {
	if !s.rest() {
		return !s.node.stops()
	}
	s.turn.Unlock()
	fired := false
	select {
	case <-s.node.stopping:
	case <-s.inbox.wake:
	case <-s.timer.C:
		fired = true
	}
	s.turn.Lock()
	if fired {
		s.armed = replication.Never
	}
	return !s.node.stops()
}

// rest sets the timer for the next round. It returns false if that round is due now.
func (s *shard) rest() bool {
	if s.unfinished() || s.deadlines.first() <= s.now {
		return false
	}
	s.arm(min(s.deadlines.first(), s.pacing.due()))
	return true
}

// smallBytes is the size up to which the work on entries costs less than waking a thread.
const smallBytes = 16 << 10

// attend makes sure that a round will run. The caller is putting the given number of items into the inbox, and the
// parameter bytes is roughly the size of their entries. For a single small item and an idle shard, the caller runs the
// round itself. More work than that would delay the caller's next read or sync, so attend then wakes the shard's
// goroutine instead.
func (s *shard) attend(items, bytes int) {
	if items > 1 || bytes > smallBytes || !s.tryRound() {
		s.inbox.signal()
	}
}

// tryRound runs a round if the shard is idle, and reports whether that has left nothing to do.
func (s *shard) tryRound() (done bool) {
	if !s.turn.TryLock() {
		return false
	}
	defer s.turn.Unlock()
	defer s.stopNodeOnViolation()
	if s.node.stops() || s.pacing.busy() {
		return false
	}
	s.runRound()
	return s.rest()
}

// nearDeadline is how near a postponed deadline has to be for the timer to be reset to it.
const nearDeadline = 10 * time.Millisecond

// arm makes the timer fire at the given time, or earlier. Most deadlines move to a later time with every append:
//
//   - The timer is not reset for a distant deadline, such as the end of a lease. It then fires needlessly once per
//     lease, which costs less than resetting it in each round.
//   - The timer is reset for a near deadline, such as the time to send a commit that no append has carried. Otherwise
//     it would wake the node for almost every append.
func (s *shard) arm(next replication.Time) {
	if next < s.armed || next > s.armed && next < s.now.Add(nearDeadline) {
		s.timer.Reset(next.Sub(s.node.config.Clock.Now()))
		s.armed = next
	}
}

// stopNodeOnViolation stops the node when a machine has found a broken invariant, because its
// data can't be trusted any more. Other panics continue.
func (s *shard) stopNodeOnViolation() {
	switch v := recover().(type) {
	case nil:
	case replication.Violation:
		s.node.fail(v)
	default:
		panic(v)
	}
}

// call lets the owner run f and waits for it. It returns false if the owner has ended or is
// about to end; f has not run then.
func (s *shard) call(f func()) bool {
	done := make(chan struct{})
	if !s.inbox.putCall(func() { defer close(done); f() }) {
		return false
	}
	<-done
	return true
}

// add starts to run a machine.
func (s *shard) add(stream replication.StreamID, m *replication.Replica, gaps []replication.Gap) {
	r := newReplica(s, stream, m, gaps)
	s.replicas[stream] = r
	s.progress.Store(stream, &r.progress)
	s.touch(&r.slot)
}

// forget marks a replica as gone.
func (s *shard) forget(r *replica) {
	r.gone = true
	s.progress.Delete(r.stream)
	s.node.work.gaps.Delete(r.stream)
	r.progress.leave()
}

// shutdown answers all callers that wait for the owner, which is about to end. It still runs the queued calls, so
// that their callers need not watch for the shutdown. But it dispatches no more outputs of machines. Appends that no
// machine has seen are surely not applied.
func (s *shard) shutdown() {
	s.timer.Stop()
	s.inbox.close()
	left := s.inbox.take(arrivals{})
	for _, f := range slices.Concat(s.in.calls[s.startedCalls:], left.calls) {
		f()
	}
	for _, w := range s.writers {
		s.end(w, s.node.stopCause(), replication.CauseClosed)
	}
	for _, c := range slices.Concat(s.in.commands[s.startedCommands:], left.commands) {
		s.execute(&c)
	}
	s.notifyWaiters()
	for _, r := range s.replicas {
		s.forget(r)
	}
}
