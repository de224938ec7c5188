package queue

import (
	"slices"
	"sort"

	"github.com/walle-log/walle/replication"
)

// cancellations are the entries that were cancelled before they became Items. Such an entry cannot simply be removed,
// because every read of the stream finds it again. It therefore stays where it is: ahead of the cursor, behind the Item
// of its key, or among the scheduled entries. When its turn comes, Queue.open drops it.
type cancellations struct {
	ids   idSet
	dirty []replication.EntryID // added or removed since the last record
}

func (c *cancellations) add(id replication.EntryID) {
	c.ids.Insert(id)
	c.dirty = append(c.dirty, id)
}

// remove deletes an entry from the cancellations, and reports whether the entry was among them.
func (c *cancellations) remove(id replication.EntryID) bool {
	if !c.ids.Contains(id) {
		return false
	}
	c.ids.Delete(id)
	c.dirty = append(c.dirty, id)
	return true
}

// upTo counts the cancelled entries with ids up to last.
func (c *cancellations) upTo(last replication.EntryID) int {
	return sort.Search(c.ids.Len(), func(i int) bool {
		id, _ := c.ids.GetAt(i)
		return id > last
	})
}

func (c *cancellations) removeUpTo(last replication.EntryID) {
	for id, ok := c.ids.Min(); ok && id <= last; id, ok = c.ids.Min() {
		c.remove(id)
	}
}

// Cancelled reports whether an entry is cancelled, and its turn has not come.
func (q *Queue) Cancelled(id replication.EntryID) bool { return q.cancelled.ids.Contains(id) }

// Awaits reports whether an entry is unfinished and has not become an Item yet (W1).
func (q *Queue) Awaits(e Entry) bool {
	if e.Excluded || q.Cancelled(e.ID) {
		return false
	}
	head := q.byKey[string(e.Key)]
	return e.ID > q.cursor || q.agenda.has(e) || head != nil && e.ID > max(head.ID, head.givenUp)
}

// Cancel cancels the given committed entries, except those that are done or InFlight, and returns the cancelled ids.
// If that would exceed Limits.Cancelled, Cancel changes nothing and ok is false.
func (q *Queue) Cancel(entries []Entry) (ids []replication.EntryID, ok bool) {
	awaited := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !q.Awaits(e) })
	if len(awaited) > max(0, q.limits.Cancelled-q.cancelled.ids.Len()) {
		return nil, false
	}
	for _, e := range entries {
		switch it := q.items[e.ID]; {
		case it != nil && (it.Phase == InFlight || it.standsIn()):
			continue
		case it != nil:
			q.giveUp(it)
		case q.Awaits(e):
			q.cancelAwaited(e)
		default:
			continue
		}
		ids = append(ids, e.ID)
	}
	q.dropCancelled()
	return ids, true
}

// CancelInFlight cancels the given entries that are InFlight, and returns their ids. Each entry stays with its worker
// until the delivery ends. If the entry were finished at once, the next entry of its key could run while its handler
// is still running.
func (q *Queue) CancelInFlight(entries []Entry) (ids []replication.EntryID) {
	for _, e := range entries {
		if it := q.items[e.ID]; it != nil && it.Phase == InFlight && !it.Cancelled {
			it.Cancelled, q.decided = true, true
			q.touch(it)
			ids = append(ids, it.ID)
		}
	}
	return ids
}

// endCancelled is called when a delivery ends without an Ack. If the Item was cancelled, endCancelled finishes it and
// returns true.
func (q *Queue) endCancelled(it *Item) bool {
	if it.Cancelled {
		q.finish(it)
	}
	return it.Cancelled
}

func (q *Queue) cancelAwaited(e Entry) {
	q.cancelled.add(e.ID)
	q.decided, q.finished = true, true
	if head := q.byKey[string(e.Key)]; head != nil && e.ID <= q.cursor {
		q.setBehind(head, max(0, head.behind-1))
		q.touch(head)
	}
}

// dropCancelled drops the agenda's leading stretches (ranges of scheduled entries) in which only cancelled entries
// wait, so that the position can advance. A stretch in the middle has to stay: its neighbours may be merged, and a
// Survey of the merged stretch would find the cancelled entries again.
func (q *Queue) dropCancelled() {
	for q.cancelled.ids.Len() > 0 {
		q.cancelled.removeUpTo(q.Position())
		_, s, ok := q.agenda.stretches.Min()
		if !ok || q.cancelled.upTo(s.last)-q.cancelled.upTo(s.first-1) < s.waiting {
			return
		}
		q.agenda.drop(s)
		q.cancelled.removeUpTo(s.last)
	}
}
