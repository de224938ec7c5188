package queue

import (
	"cmp"
	"math"
	"slices"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/replication"
)

// slot is the sort key of a scheduled entry. Entries are released by due time, and then by id.
type slot struct {
	due int64
	id  replication.EntryID
}

func (e Entry) slot() slot { return slot{e.Due, e.ID} }

func (s slot) compare(o slot) int { return cmp.Or(cmp.Compare(s.due, o.due), cmp.Compare(s.id, o.id)) }
func (s slot) before(o slot) bool { return s.compare(o) < 0 }

// agenda tracks the entries that the cursor has passed, and that wait for their due time. The agenda does not store
// each entry. It stores ranges of ids, called stretches, and the horizon, which is the slot (due time and id) of the
// last released entry. An entry waits if it is in a stretch, and its slot is above the horizon (W7).
//
//	entry     1    2    3    4    5    6    7    8
//	due       9h   14h  10h  12h  -    8h   20h  13h         the horizon is (10h, 3)
//	               └─ least 12h ─┘          └ least 13h ┘
//
// Entries are released in the order of their slots, and each release moves the horizon. This works like a merge of
// sorted lists: to find the next entry, only the stretch with the least slot has to be read, even after a takeover.
//
// The cursor must not release an entry just because the clock says that it is due. If its slot is above the horizon,
// the next Survey of its stretch would find it, and release it again.
type agenda struct {
	limits    Limits
	horizon   slot           // the slot of the last released entry; it only rises
	stretches byID[*stretch] // keyed by stretch.name

	// The following fields are derived from the stretches.
	byLeast    sorted[*stretch]
	waiting    int
	remembered int

	survey *Survey    // the running survey, or nil; its stretch must not grow or be merged
	dirty  []*stretch // changed since the last record
}

// stretch is a range of entry ids that contains scheduled entries. Stretches do not overlap.
type stretch struct {
	name        replication.EntryID // the first entry at the stretch's creation; it identifies the stretch
	first, last replication.EntryID
	// The number of scheduled entries, including cancelled ones. After a call of agenda.cut, it is an upper bound
	// until the next Survey.
	waiting int
	least   slot   // a lower bound for the slots of the waiting entries
	soon    []slot // the lowest slots, in order; kept only in memory. If soon is empty, the stretch needs a Survey
	tight   bool   // entry first is known to be waiting; kept only in memory
	dirty   bool
}

// A stretch may remember more than Limits.Soon slots only for entries that are due within soonMicros from now.
const soonMicros = 10_000_000

func newAgenda(limits Limits) agenda {
	sooner := func(a, b *stretch) bool { return cmp.Or(a.least.compare(b.least), cmp.Compare(a.name, b.name)) < 0 }
	return agenda{limits: limits, stretches: new(btree.Map[replication.EntryID, *stretch]),
		byLeast: btree.NewBTreeGOptions(sooner, btree.Options{NoLocks: true})}
}

// first returns a lower bound for the ids of the waiting entries.
func (a *agenda) first() replication.EntryID {
	if _, s, ok := a.stretches.Min(); ok {
		return s.first
	}
	return math.MaxUint64
}

// has reports whether e, which the cursor has passed, is still waiting in the agenda.
func (a *agenda) has(e Entry) bool {
	return e.Due != 0 && e.ID >= a.first() && a.horizon.before(e.slot())
}

// edit applies change to a stretch, and updates the agenda's totals and indexes. A stretch without waiting entries
// leaves the agenda.
func (a *agenda) edit(s *stretch, change func()) {
	old := *s
	change()
	if len(s.soon) > 0 {
		s.least = s.soon[0]
	} else {
		s.soon = nil
	}
	a.waiting += s.waiting - old.waiting
	a.remembered += len(s.soon) - len(old.soon)
	if s.least != old.least || s.waiting == 0 || old.waiting == 0 {
		a.reindex(s, old.least)
	}
	if !s.dirty {
		s.dirty, a.dirty = true, append(a.dirty, s)
	}
}

// reindex updates the indexes after a stretch has changed. The parameter former is the stretch's previous least slot.
func (a *agenda) reindex(s *stretch, former slot) {
	least := s.least
	s.least = former
	a.byLeast.Delete(s)
	s.least = least
	if s.waiting == 0 {
		a.stretches.Delete(s.name)
		return
	}
	a.stretches.Set(s.name, s)
	a.byLeast.Set(s)
}

func (a *agenda) drop(s *stretch) {
	if a.isSurveyed(s) {
		a.survey = nil
	}
	a.edit(s, func() { s.waiting, s.soon = 0, nil })
}

func (a *agenda) isSurveyed(s *stretch) bool { return a.survey != nil && a.survey.stretch == s }

// add schedules the entry at the cursor.
func (a *agenda) add(e slot, now int64) {
	_, s, ok := a.stretches.Max()
	if !ok || int(e.id-s.first) >= a.limits.Stretch || a.isSurveyed(s) {
		a.makeRoom()
		s = &stretch{name: e.id, first: e.id, tight: true}
	}
	a.edit(s, func() {
		at, _ := slices.BinarySearchFunc(s.soon, e, slot.compare)
		if at < len(s.soon) || len(s.soon) == s.waiting || e.before(s.least) {
			s.soon = a.affordable(slices.Insert(s.soon, at, e), len(s.soon), now)
		}
		s.last = e.id
		s.waiting++
	})
}

// affordable truncates the list soon to the number of slots that a stretch may remember. The parameter had is how many
// slots the stretch remembered before, which are already counted in a.remembered.
func (a *agenda) affordable(soon []slot, had int, now int64) []slot {
	n := min(len(soon), max(a.limits.Soon, had+a.limits.Followers-a.remembered))
	for n > a.limits.Soon && soon[n-1].due > now+soonMicros {
		n--
	}
	return soon[:n]
}

// makeRoom frees a place if the agenda has reached Limits.Stretches. It merges the two neighbouring stretches that
// together span the fewest ids.
func (a *agenda) makeRoom() {
	if a.stretches.Len() < a.limits.Stretches {
		return
	}
	var left, right, previous *stretch
	a.stretches.Scan(func(_ replication.EntryID, s *stretch) bool {
		free := previous != nil && !a.isSurveyed(previous) && !a.isSurveyed(s)
		if free && (left == nil || s.last-previous.first < right.last-left.first) {
			left, right = previous, s
		}
		previous = s
		return true
	})
	if left == nil {
		return
	}
	a.edit(left, func() {
		left.last, left.waiting, left.soon = right.last, left.waiting+right.waiting, nil
		if right.least.before(left.least) {
			left.least = right.least
		}
	})
	a.drop(right)
}

// cut forgets the entries outside of first..last.
func (a *agenda) cut(first, last replication.EntryID) {
	a.survey = nil
	for _, s := range a.stretches.Values() {
		switch {
		case s.last < first || s.first > last:
			a.drop(s)
		case s.first < first || s.last > last:
			a.edit(s, func() { s.first, s.last, s.least, s.soon = max(s.first, first), min(s.last, last), slot{}, nil })
		}
	}
}

// removeLeast takes the first of the remembered entries out of a stretch.
func (s *stretch) removeLeast() {
	id := s.soon[0].id
	s.soon, s.waiting = s.soon[1:], s.waiting-1
	if id == s.first {
		s.first++
		s.tight = len(s.soon) == s.waiting || slices.ContainsFunc(s.soon, func(o slot) bool { return o.id == s.first })
	}
	if s.waiting > 0 && len(s.soon) == s.waiting && id < s.first && s.soon[0].id != s.first {
		s.first = slices.MinFunc(s.soon, func(a, b slot) int { return cmp.Compare(a.id, b.id) }).id
	}
}

// NextScheduled returns a Time.Wall before which Release has nothing to do. ok is false if no entry is scheduled.
func (q *Queue) NextScheduled() (due int64, ok bool) {
	if s, ok := q.agenda.byLeast.Min(); ok {
		return s.least.due, true
	}
	return 0, false
}

// MayRelease reports whether Release could find an entry now, perhaps after a Survey.
func (q *Queue) MayRelease() bool {
	due, ok := q.NextScheduled()
	return ok && due <= q.Now.Wall && !q.Full()
}

// Release makes up to n due entries Ready, and returns how many. It stops early at a stretch that needs a Survey.
func (q *Queue) Release(n int) (released int) {
	for a := &q.agenda; released < n && q.MayRelease(); {
		s, _ := a.byLeast.Min()
		if len(s.soon) == 0 {
			break
		}
		if a.isSurveyed(s) { // the Survey would find this entry and release it again (W7), so discard it
			a.survey = nil
		}
		next := s.soon[0]
		a.horizon = next
		a.edit(s, s.removeLeast)
		if it := q.open(next.id, lane{}); it != nil {
			it.released, q.released = true, append(q.released, it)
			released++
		}
	}
	q.dropCancelled()
	return released
}
