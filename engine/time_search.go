package engine

import (
	"math/bits"

	"github.com/walle-log/walle/replication"
)

// timeSearch looks for the first entry that was appended at or after wall. Times never decrease along a stream.
// Entries often arrive at an even rate, so the search interpolates between the times that it has seen.
type timeSearch struct {
	from        replication.EntryID
	wall        int64
	early, late sighting // the wanted entry is above early, and not above late
	left        int      // the remaining guesses: what a binary search may need, plus spareGuesses
	// holeLow and holeHigh are the lowest and the highest entry between the fields early and late that could not be
	// read, or 0 if there is none. The search assumes that all entries between them are unreadable too, since trying
	// each could take hours.
	holeLow, holeHigh replication.EntryID
}

// sighting is the time of an entry.
type sighting struct {
	id   replication.EntryID
	time int64
	seen bool // false for an entry just outside the searched range, whose time is unknown
}

// spareGuesses is how many more guesses than a binary search the search may make, not counting the reads of both
// ends.
const spareGuesses = 2

func newTimeSearch(from, to replication.EntryID, wall int64) *timeSearch {
	return &timeSearch{
		from: from, wall: wall, early: sighting{id: from - 1}, late: sighting{id: to + 1},
		left: bits.Len64(uint64(to-from)) + spareGuesses,
	}
}

// maybeGuess returns the next entry to read; ok is false if the search is over.
func (t *timeSearch) maybeGuess() (id replication.EntryID, ok bool) {
	switch {
	case t.late.id <= t.early.id+1:
		return 0, false
	case t.holeHigh != 0 && t.holeHigh+1 < t.late.id:
		return t.holeHigh + (t.late.id-t.holeHigh)/2, true
	case t.holeHigh != 0:
		return t.early.id + (t.holeLow-t.early.id)/2, t.early.id+1 < t.holeLow
	case !t.late.seen:
		return t.late.id - 1, true
	case !t.early.seen:
		return t.early.id + 1, true
	}
	return t.interpolate(), true
}

// interpolate returns an entry between t.early and t.late.
func (t *timeSearch) interpolate() replication.EntryID {
	span := t.late.id - t.early.id
	part := float64(t.wall-t.early.time) / float64(t.late.time-t.early.time)
	part += (0.5 - part) / 32 // so that the wanted entry is probably on the shorter side
	id := t.early.id + replication.EntryID(part*float64(span))
	// If the guesses were bad so far, the next ones have to halve the remaining range.
	t.left = max(t.left-1, 0)
	if most := max(replication.EntryID(1)<<min(t.left, 63), (span+1)/2); span > most {
		id = min(max(id, t.late.id-most), t.early.id+most)
	}
	return min(max(id, t.early.id+1), t.late.id-1)
}

// saw records the time of the guessed entry.
func (t *timeSearch) saw(id replication.EntryID, time int64) {
	if time < t.wall {
		t.early = sighting{id, time, true}
	} else {
		t.late = sighting{id, time, true}
	}
	t.leaveHole()
}

// trimmed records that the entries up to last are gone.
func (t *timeSearch) trimmed(last replication.EntryID) {
	t.early = sighting{id: last}
	t.leaveHole()
}

// missed records that the guessed entry cannot be read.
func (t *timeSearch) missed(id replication.EntryID) {
	if t.holeHigh == 0 {
		t.holeLow = id
	}
	t.holeLow, t.holeHigh = min(t.holeLow, id), max(t.holeHigh, id)
}

func (t *timeSearch) leaveHole() {
	if t.holeLow <= t.early.id || t.holeHigh >= t.late.id {
		t.holeLow, t.holeHigh = 0, 0
	}
}

// maybeResult returns the entry after the last one that was seen to be too early. If no such entry was seen, it
// returns the start of the searched range. The result ok is false if the wanted entry may be in the hole.
func (t *timeSearch) maybeResult() (id replication.EntryID, ok bool) {
	if !t.early.seen {
		return t.from, t.holeHigh == 0
	}
	return t.early.id + 1, t.holeHigh == 0
}
