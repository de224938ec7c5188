package node

import (
	"github.com/walle-log/walle/internal/gather"
	"github.com/walle-log/walle/replication"
)

// The type waiters holds the appends of one writer that wait for their reply, in a ring indexed by Ref. Replies may
// come in any order; callers get them in the order in which the appends were added. Only the shard's owner uses this
// type.
type waiters struct {
	ring []waiter // its length is a power of two
	head uint64   // Ref of the oldest waiter; Refs start at 1
	next uint64   // Ref of the next waiter
}

// firstWaiters is the initial length of a ring. Most writers never need more.
const firstWaiters = 2

type waiter struct {
	done     func(replication.Reply)
	size     int64
	began    replication.Time // when the writer got the append
	pause    gather.Pause     // 0 unless its session is counted in pacing.eager
	answered bool
	reply    replication.Reply
}

// add adds a waiter and returns its Ref.
func (q *waiters) add(w waiter) uint64 {
	if q.next == 0 {
		q.head, q.next = 1, 1
	}
	if q.next-q.head == uint64(len(q.ring)) {
		q.grow()
	}
	ref := q.next
	q.next++
	*q.at(ref) = w
	return ref
}

// answer stores a reply. It ignores a reply that has no waiter.
func (q *waiters) answer(r replication.Reply) {
	if r.Ref < q.head || r.Ref >= q.next {
		return
	}
	w := q.at(r.Ref)
	if !w.answered {
		w.answered, w.reply = true, r
	}
}

// answerRest stores r for every waiter that has no reply yet.
func (q *waiters) answerRest(r replication.Reply) {
	for ref := q.head; ref < q.next; ref++ {
		r.Ref = ref
		q.answer(r)
	}
}

// pop removes and returns the oldest waiter, if it has its reply.
func (q *waiters) pop() (w waiter, ok bool) {
	if q.head == q.next || !q.at(q.head).answered {
		return waiter{}, false
	}
	w = *q.at(q.head)
	*q.at(q.head) = waiter{}
	q.head++
	return w, true
}

func (q *waiters) len() int { return int(q.next - q.head) }

func (q *waiters) at(ref uint64) *waiter { return &q.ring[ref&uint64(len(q.ring)-1)] }

func (q *waiters) grow() {
	old := *q
	q.ring = make([]waiter, max(firstWaiters, 2*len(old.ring)))
	for ref := old.head; ref < old.next; ref++ {
		*q.at(ref) = *old.at(ref)
	}
}
