package queue

import (
	"cmp"
	"time"

	"github.com/walle-log/walle/replication"
)

// The methods in this file are for a queue that was folded only to be inspected.

// Oldest is like Backlog.Oldest, but ignores postponed entries. It also returns the earliest due time of a postponed
// entry, or 0 if there is none.
func (q *Queue) Oldest() (id replication.EntryID, postponedTo int64) {
	id = q.cursor + 1
	for it := range q.Items(Ready, InFlight, Delayed, Seeking) {
		if it.putOffTo == 0 {
			id = min(id, it.ID)
		} else {
			postponedTo = min(cmp.Or(postponedTo, it.putOffTo), it.putOffTo)
		}
	}
	return id, postponedTo
}

// OwedItem returns the id of an Item that the dispatcher could deliver once the given duration has passed since the
// last record. It returns 0 if there is none.
func (q *Queue) OwedItem(after time.Duration) replication.EntryID {
	for it := range q.Items(Ready, Seeking, Delayed) {
		if q.mindsNeighbours(it) && q.Count(InFlight) > 0 { // the Item may be waiting for the deliveries in flight
			continue
		}
		if it.Phase != Delayed || it.due <= q.Now.Clock+after {
			return it.ID
		}
	}
	return 0
}

// IsBehindParked reports whether an entry after the cursor will have to wait for a parked entry of its key.
func (q *Queue) IsBehindParked(e Entry) bool {
	head := q.byKey[string(e.Key)]
	return e.Due == 0 && head != nil && head.Phase == Parked
}

// Owes reports whether e could be delivered now, although it is not an Item yet: it is due, and its key is free.
func (q *Queue) Owes(e Entry) bool {
	return q.Awaits(e) && e.Due <= q.Now.Wall && q.byKey[string(e.Key)] == nil
}

// DueAt returns the earliest end of a folded Item's timeout or delay, given the time of the last record.
func (it *Item) DueAt(now Time) time.Time {
	due := it.Since + it.Wait.Microseconds()
	if it.Phase == InFlight { // only the queue's clock shows a renewal
		due = max(due, now.Wall+(it.recorded-now.Clock).Microseconds())
	}
	return time.UnixMicro(due)
}
