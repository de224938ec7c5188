package queue

import (
	"hash/crc32"
	"math"
)

// An entry that kills its process makes all entries of that process time out, and so does a bad deployment. They all
// become suspects. The queue has to find the poisonous one, if there is any, and must not park the others with it.
//
// If the queue cannot tell which entries share a process, it can only ask that each suspect runs alone. That is slow:
// after two crashes, a worker with 50 handlers has to run 50 suspects one after another. So a worker may give its
// process a name (see SessionNamed). A named process gets suspects beside its other entries, and each further timeout
// puts the suspects into smaller groups:
//
//	timeouts                   2     3     4     5
//	suspects in one process    64    8     1     alone
//
// An entry with few attempts left skips the first steps, because the attempt that may park it has to be alone (W9).
// For the same reason, a group shares no process with the last attempt of an entry that has failed in other ways.
const (
	narrowing     = 8
	timeoutsAlone = 5
)

// namedSession marks a Worker.Session that stands for a whole process. No session's pid has this bit.
const namedSession = 1 << 31

// SessionNamed returns the Worker.Session of all sessions that use the given name for their process. If the hashes of
// two names collide, the only effect is that their processes get fewer suspects.
func SessionNamed(process string) uint32 { return crc32.ChecksumIEEE([]byte(process)) | namedSession }

func (w Worker) isNamed() bool { return w.Session&namedSession != 0 }

// Timeouts returns how many deliveries have timed out since a worker last reported a failure.
func (it *Item) Timeouts() int { return it.timeouts }

// spareAttempts returns how many attempts an Item has left after its current one if it is InFlight, or else after its
// next one.
func (it *Item) spareAttempts(maxAttempts int) int {
	if it.Phase == InFlight {
		return maxAttempts - it.Attempts
	}
	return maxAttempts - it.Attempts - 1
}

// IsSuspect reports whether an Item may be what kills its workers.
func (it *Item) IsSuspect(maxAttempts int) bool {
	return it.timeouts > 1 || (it.timeouts > 0 && it.spareAttempts(maxAttempts) <= 0)
}

// isLastRetry reports whether an Item has failed before and is on its last attempt. A crash that another entry causes
// in the same process would then park the Item.
func (q *Queue) isLastRetry(it *Item) bool {
	return q.Retries.For == 0 && q.Retries.MaxAttempts > 1 && it.spareAttempts(q.Retries.MaxAttempts) <= 0
}

func (q *Queue) mindsNeighbours(it *Item) bool {
	return it.IsSuspect(q.Retries.MaxAttempts) || q.isLastRetry(it)
}

// groupSize returns how many suspects a named process may run at once if this suspect is one of them. It returns 0 if
// the suspect has to run alone.
func (q *Queue) groupSize(suspect *Item) int {
	steps := timeoutsAlone - suspect.timeouts
	if !q.isWithinRetryFor(suspect) {
		steps = min(steps, suspect.spareAttempts(q.Retries.MaxAttempts))
	}
	if steps <= 0 {
		return 0
	}
	return int(math.Pow(narrowing, float64(steps-1)))
}

// process is what one named worker has in flight.
type process struct {
	worker    Worker
	suspects  int
	groupSize int             // the smallest groupSize of those suspects; 0 if the process runs a last retry
	passed    bool            // a suspect is waiting for this process, so the process takes no more last retries
	busy      map[uint32]bool // the Worker.Session of all workers that have entries
}

func (q *Queue) processOf(w Worker) *process {
	p := &process{worker: w, groupSize: math.MaxInt, busy: make(map[uint32]bool)}
	if !w.isNamed() {
		return p
	}
	for it := range q.Items(InFlight) {
		p.busy[it.Worker.Session] = true
		switch {
		case it.Worker.Session != w.Session:
		case it.IsSuspect(q.Retries.MaxAttempts):
			p.add(q.groupSize(it))
		case q.isLastRetry(it):
			p.groupSize = 0
		}
	}
	return p
}

func (p *process) add(groupSize int) {
	p.suspects, p.groupSize = p.suspects+1, min(p.groupSize, groupSize)
}

// leavesToOther reports whether p should leave an Item to another process. That process got the Item to run alone, has
// handed it back, and is now finishing its other entries first. If each busy process got the Item in turn, they would
// all stop taking new entries to make room for it.
func (p *process) leavesToOther(it *Item) bool {
	handedBack := it.alone && !it.timedOut && it.Worker.Session != p.worker.Session
	return handedBack && p.busy[it.Worker.Session] && p.busy[p.worker.Session]
}

// choose returns the Items that a worker would receive now. If alone is set, there is only one.
func (q *Queue) choose(w Worker, limit int) (items []*Item, alone bool) {
	var p *process // computed lazily, since most calls do not need it
	limit = min(limit, q.Room())
	othersFirst := q.ranAlone && q.OffersToAll()
	for it := range q.readyInTurn() {
		if len(items) >= limit {
			break
		}
		if !q.mindsNeighbours(it) {
			items = append(items, it)
			continue
		}
		if p == nil {
			p = q.processOf(w)
		}
		switch size := q.groupSize(it); {
		case !it.IsSuspect(q.Retries.MaxAttempts): // a last retry
			if p.suspects == 0 && !p.passed {
				items, p.groupSize = append(items, it), 0
			}
		case w.isNamed() && p.suspects < min(size, p.groupSize):
			items = append(items, it)
			p.add(size)
		case w.isNamed() && (size > 0 || othersFirst || p.leavesToOther(it)): // later entries overtake it
			p.passed = true
		case len(items) > 0:
			return items, false
		default:
			return []*Item{it}, true
		}
	}
	return items, false
}
