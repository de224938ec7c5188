package queue

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/replication"
)

// IDs lists the entries that are in a phase.
func (q *Queue) IDs(p Phase) []replication.EntryID { return q.byPhase[p].Keys() }

// among returns the sorted subset of ids whose Items are in phase p.
func (q *Queue) among(p Phase, ids []replication.EntryID) []replication.EntryID {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id replication.EntryID) bool {
		return q.items[id] == nil || q.items[id].Phase != p
	})
}

// Unpark makes the parked entries among ids Ready, resets their attempts, and returns their ids. Trimmed entries stay
// parked.
func (q *Queue) Unpark(ids []replication.EntryID) []replication.EntryID {
	ids = slices.DeleteFunc(q.among(Parked, ids), func(id replication.EntryID) bool { return id < q.kept })
	for _, id := range ids {
		it := q.items[id]
		it.Attempts = 0
		// Only the error distinguishes the Item from an untried one.
		q.setError(it, cmp.Or(it.Error, "parked without an error"))
		q.move(it, Ready, 0)
	}
	return ids
}

// AnyParked reports whether any of the given entries is parked.
func (q *Queue) AnyParked(ids []replication.EntryID) bool { return len(q.among(Parked, ids)) > 0 }

// Hasten ends the delays of the delayed entries among ids, and returns their ids. It skips an entry that was never
// delivered: such an entry waits for its due time, and is Delayed instead of scheduled only because a clock was ahead
// (see Pass).
func (q *Queue) Hasten(ids []replication.EntryID) []replication.EntryID {
	ids = slices.DeleteFunc(q.among(Delayed, ids), func(id replication.EntryID) bool { return q.items[id].Worker == Worker{} })
	for _, id := range ids {
		q.endDelay(q.items[id])
	}
	return ids
}

// Skip finishes the parked entries among ids without delivering them, and returns their ids.
func (q *Queue) Skip(ids []replication.EntryID) []replication.EntryID {
	ids = q.among(Parked, ids)
	for _, id := range ids {
		q.giveUp(q.items[id])
	}
	return ids
}

// giveUp finishes an Item without a delivery. An Item that is InFlight stays with its worker, and one that is Seeking
// stays until its Search is done. If the next entry of the key has been trimmed, the consumer becomes lost.
func (q *Queue) giveUp(it *Item) {
	it.givenUp = max(it.givenUp, it.ID)
	q.touch(it)
	q.decided = true
	if it.Phase != InFlight && it.Phase != Seeking {
		q.finish(it)
	}
}

// trimmed returns the Items in the given phases whose entries have been trimmed.
func (q *Queue) trimmed(of ...Phase) (items []*Item) {
	for _, p := range of {
		for it := range q.Items(p) {
			if it.ID >= q.kept {
				break
			}
			items = append(items, it)
		}
	}
	return items
}

// Trim tells the queue that its stream now begins at the given entry. Trimmed entries that had failed or were delayed
// are parked, so that they block only their own keys. Trim reports whether it has newly found trimmed entries that are
// parked.
func (q *Queue) Trim(first replication.EntryID) (found bool) {
	if q.Position()+1 >= first {
		return false
	}
	found = q.keepsParkedBelow(first)
	q.kept = max(q.kept, first)
	for _, it := range q.trimmed(Ready, Delayed) {
		if !it.isUntried() {
			q.Park(it, cmp.Or(it.Error, "trimmed before it was done"))
			found = true
		}
	}
	return found
}

// IsAffectedByTrim reports whether a trim up to the given entry removes a waiting entry, or a parked entry that Trim
// has not reported yet.
func (q *Queue) IsAffectedByTrim(first replication.EntryID) bool {
	return min(q.Needed(), q.first(Ready, Delayed)) < first || q.keepsParkedBelow(first)
}

func (q *Queue) keepsParkedBelow(first replication.EntryID) (found bool) {
	q.byPhase[Parked].Ascend(q.kept, func(id replication.EntryID, _ *Item) bool {
		found = id < first
		return false
	})
	return found
}

// SkipTrimmed gives up all trimmed entries that are not InFlight. It returns the ids of those that were Items.
func (q *Queue) SkipTrimmed() (ids []replication.EntryID) {
	if q.Position()+1 >= q.kept {
		return nil
	}
	q.cursor, q.decided, q.finished = max(q.cursor, q.kept-1), true, true
	q.agenda.cut(q.kept, q.cursor)
	for _, it := range q.trimmed(Ready, InFlight, Delayed, Parked, Seeking) {
		if it.Phase != InFlight {
			ids = append(ids, it.ID)
		}
		it.givenUp = max(it.givenUp, q.kept-1) // the trimmed entries of its key go with it
		q.giveUp(it)
	}
	q.cancelled.removeUpTo(q.kept - 1)
	slices.Sort(ids)
	return ids
}

// SkipAbandoned gives up the abandoned entries first..last when their turn comes. An operator has declared these
// archived entries lost, so they cannot be read. It also forgets their cancellations, because surveys and searches must
// leave these entries out.
func (q *Queue) SkipAbandoned(first, last replication.EntryID) {
	if first <= q.cursor+1 && q.cursor < last {
		q.cursor, q.decided, q.finished = last, true, true
	}
	for below := q.cancelled.upTo(first - 1); q.cancelled.upTo(last) > below; {
		id, _ := q.cancelled.ids.GetAt(below)
		q.cancelled.remove(id)
	}
	for it := q.readyFrom(first); it != nil && it.ID <= last; it = q.readyFrom(first) {
		q.giveUp(it)
	}
}

// readyFrom returns the first Item at or after an entry that is Ready, or nil.
func (q *Queue) readyFrom(id replication.EntryID) (found *Item) {
	q.byPhase[Ready].Ascend(id, func(_ replication.EntryID, it *Item) bool {
		found = it
		return false
	})
	return found
}
