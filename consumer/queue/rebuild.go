package queue

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Resume prepares a queue for use after Fold has replayed its records. The parameter is the last entry that has
// survived any recovery or restore of the stream. Resume forgets all later entries, because their ids may have been
// reassigned. The next record must be a snapshot.
func (q *Queue) Resume(surviving replication.EntryID) {
	q.cursor = min(q.cursor, surviving)
	q.agenda.cut(0, q.cursor)
	for id, ok := q.cancelled.ids.Max(); ok && id > surviving; id, ok = q.cancelled.ids.Max() {
		q.cancelled.remove(id)
	}
	q.followers = 0
	for _, it := range slices.Collect(q.all()) {
		if it.ID > q.cursor {
			q.remove(it)
			continue
		}
		if len(it.next) > 0 && it.next[0] > q.cursor {
			it.next, it.partial = nil, false
		}
		it.givenUp = min(it.givenUp, q.cursor)
		q.followers += len(it.next)
		q.recount(it)
		it.recorded = it.due
	}
	q.starting = slices.Collect(q.Items(InFlight))
	q.StartTimeouts()
}

// Restore builds a queue from an extended snapshot that comes from outside the cluster. It rejects a snapshot that no
// queue with these options could have produced. The caller must then call Resume.
func Restore(options state.Workers, snapshot []byte, limits Limits) (*Queue, error) {
	q := New(options, 0, limits)
	if err := q.Fold(snapshot, true); err != nil {
		return nil, err
	}
	var last replication.EntryID
	for _, s := range q.agenda.stretches.Values() {
		if options.Due == 0 || s.name <= last || s.first < s.name || s.last < s.first {
			return nil, fmt.Errorf("entries %d to %d cannot be scheduled", s.first, s.last)
		}
		last = s.last
	}
	followers := make(map[replication.EntryID]bool)
	for it := range q.all() {
		for _, id := range it.next {
			if id < it.ID || q.items[id] != nil || followers[id] {
				return nil, fmt.Errorf("entry %d cannot follow entry %d", id, it.ID)
			}
			followers[id] = true
		}
	}
	return q, nil
}

// Recall ends all deliveries without counting their attempts. It is for a queue whose workers are gone.
func (q *Queue) Recall() {
	q.decided = true
	for _, it := range slices.Collect(q.Items(InFlight)) {
		q.Postpone(it, 0)
	}
}

// Salvage replaces Fold for a record that follows a gap in the log. Such a record cannot be applied in full, so
// Salvage takes from it only which entries are done (W8).
func (q *Queue) Salvage(data []byte, extended bool) error {
	r, err := decodeRecord(data, extended)
	if err != nil {
		return err
	}
	q.Recall()
	finished := slices.Concat(r.cancelled, r.dropped) // one round may both cancel an entry and drop it
	for _, it := range r.items {
		if it.Phase == done || it.standsIn() || it.Cancelled {
			finished = append(finished, it.ID)
		}
	}
	for _, id := range finished {
		if it := q.items[id]; it != nil {
			q.giveUp(it)
		} else {
			q.cancelled.add(id)
		}
	}
	return nil
}

// Advance finishes all entries up to position. It is for a queue whose log has a gap, and position comes from a record
// after the gap.
func (q *Queue) Advance(position replication.EntryID) {
	q.Recall()
	q.kept = position + 1
	q.SkipTrimmed()
	q.kept = 0
}

// HideErrors removes the texts of failures, which often quote entries.
func (q *Queue) HideErrors() {
	for it := range q.all() {
		q.setError(it, "")
	}
}
