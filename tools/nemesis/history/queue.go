package history

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A Delivery is one row of a RECEIVE, and what its worker did with it.
type Delivery struct {
	Span     // the time of the RECEIVE
	Who      string
	Entry    int64
	Attempt  int
	Renewed  time.Duration // when the last successful RENEW was sent
	Returned bool          // a RETRY was sent
	Ack      *Ack          // nil if no ACK was sent; the outcome is NotApplied if the receipt was rejected
}

func (d Delivery) surelyDone() bool { return d.Ack != nil && d.Ack.Outcome == Applied }
func (d Delivery) maybeDone() bool  { return d.Ack != nil && d.Ack.Outcome != NotApplied }

// Queue is the record of a consumer with workers that begins at entry 1. Many goroutines may use it.
type Queue struct {
	Name    string
	Timeout time.Duration

	mu         sync.Mutex           // guards what follows
	deliveries map[int64][]Delivery // by entry, in the order of their attempts
	violations complaints
}

// Remains is what the cluster shows when it has nothing more to deliver.
type Remains struct {
	Keys   []string // the keys of all entries, from entry 1 on; "" is no key
	Parked []int64
}

// Delivered records a delivery with which its worker has finished, and compares it with the other deliveries of the
// same entry.
func (q *Queue) Delivered(d Delivery) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deliveries == nil {
		q.deliveries = map[int64][]Delivery{}
	}
	all := append(q.deliveries[d.Entry], d)
	slices.SortFunc(all, func(a, b Delivery) int { return cmp.Compare(a.Attempt, b.Attempt) })
	q.deliveries[d.Entry] = all
	for i, next := range all[1:] {
		q.checkRepeatLocked(all[i], next)
	}
}

func (q *Queue) checkRepeatLocked(old, d Delivery) {
	switch {
	case old.Attempt == d.Attempt:
		q.complainLocked("%s and %s both got attempt %d of entry %d", old.Who, d.Who, d.Attempt, d.Entry)
	case old.Call > d.Return:
		q.complainLocked("entry %d went back from attempt %d to %d%s", d.Entry, d.Attempt, old.Attempt, at(old.Call))
	case old.surelyDone():
		q.complainLocked("%s got entry %d%s, which %s has acknowledged", d.Who, d.Entry, at(d.Return), old.Who)
	case !old.Returned && d.Return < max(old.Call, old.Renewed)+q.Timeout:
		q.complainLocked("%s got entry %d%s, before the timeout of %s", d.Who, d.Entry, at(d.Return), old.Who)
	}
}

// Check demands that each entry is done, is parked, or waits behind a parked entry with the same key. It also demands
// that no entry has overtaken another.
func (q *Queue) Check(r Remains) {
	q.mu.Lock()
	defer q.mu.Unlock()
	previous, blocked := map[string]int64{}, map[string]bool{}
	for i, key := range r.Keys {
		id := int64(i + 1)
		all, parked := q.deliveries[id], slices.Contains(r.Parked, id)
		switch {
		case blocked[key] && len(all) > 0:
			q.complainLocked("entry %d has overtaken a parked entry of key %s", id, key)
		case parked && slices.ContainsFunc(all, Delivery.surelyDone):
			q.complainLocked("entry %d is parked, although it was acknowledged", id)
		case !parked && !blocked[key] && !q.maybeDoneLocked(id, Forever):
			q.complainLocked("entry %d is neither done nor parked", id)
		case len(all) > 0 && previous[key] != 0 && !q.maybeDoneLocked(previous[key], all[0].Return):
			q.complainLocked("entry %d has overtaken entry %d of key %s%s", id, previous[key], key, at(all[0].Return))
		}
		if key != "" {
			previous[key], blocked[key] = id, blocked[key] || parked
		}
	}
}

// maybeDoneLocked reports whether an entry's last attempt may have been acknowledged by some time.
func (q *Queue) maybeDoneLocked(id int64, by time.Duration) bool {
	all := q.deliveries[id]
	return len(all) > 0 && all[len(all)-1].maybeDone() && all[len(all)-1].Ack.Call <= by
}

// Violations returns the violations found so far.
func (q *Queue) Violations() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clip(q.violations)
}

func (q *Queue) complainLocked(format string, args ...any) {
	q.violations.add("consumer " + q.Name + ": " + fmt.Sprintf(format, args...))
}
