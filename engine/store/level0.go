package store

import (
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
)

// level0 limits the sublevels of Pebble's level 0, each of which adds to the cost of every read.
//
// Pebble compacts level 0 when many tables contain the same key. But a table lies one sublevel above every older table
// that it overlaps, so tables can form a staircase of any height that is thin at each key. That happens to the commits
// when streams A, B and C are written one after another, since one flush has the commits of two of them:
//
//	sublevel 4            C
//	sublevel 3       B────C
//	sublevel 2       B
//	sublevel 1  A────B
//	sublevel 0  A
//
// Pebble sees no reason to compact a staircase, or many low piles side by side, so level0 asks the compactor for that.
type level0 struct{ store *Store }

const (
	// manySublevels is where level0 asks for a compaction. Pebble begins its own well before, if it sees a reason.
	manySublevels = 40
	// maxSublevels is where writes wait for that compaction.
	maxSublevels = 80
	// manySmallTables is for the tables of states and commits, of which a flush makes two.
	manySmallTables = 2 * maxSublevels
	// fewSmallTables replaces manySmallTables on a cramped disk.
	fewSmallTables = 4
	// stallPoll is how often a write that waits looks at level 0.
	stallPoll = 10 * time.Millisecond
	// stallRetry is how often such a write has failed compactions tried again.
	stallRetry = 2 * time.Second
)

// admit holds a write back while level 0 is too deep. It asks for a compaction, and waits until that compaction has
// finished, lacks room or has met damage. Pebble's own limit would also wait for compactions that have no room,
// and so block the very trim or drop that would free space.
func (l level0) admit() {
	s := l.store
	mustWait := func() bool {
		return l.compactIfDeep() >= maxSublevels &&
			!s.room.lacking() && !s.damaged.due.Load() && s.failure.first() == nil && !s.users.closing()
	}
	if !s.stalls.flushed.Swap(false) {
		return
	}
	l.compactIfScattered()
	if !mustWait() {
		return
	}
	s.stalls.begin("level 0 is too deep")
	defer s.stalls.end()
	for hurried := time.Now(); mustWait(); time.Sleep(stallPoll) {
		if time.Since(hurried) >= stallRetry {
			s.compactor.hurry()
			hurried = time.Now()
		}
	}
}

// compactIfDeep returns the number of sublevels, and has the highest pile of tables compacted if there are many.
//
// It names a single key. In level 0, Pebble adds all tables that are connected to that key by overlaps, which is the
// whole pile. In each lower level it takes only the table with that key, where a wide span would rewrite them all.
func (l level0) compactIfDeep() int {
	sublevels := l.store.db.DebugCurrentVersion().L0SublevelFiles
	if len(sublevels) < manySublevels || l.store.room.lacking() {
		return len(sublevels)
	}
	// Every pile that is too high has a table in this sublevel. Unlike the top one, that table stays the same while the
	// pile grows, so the compactor recognizes a repeated request.
	tables := sublevels[manySublevels-1].Iter()
	key := tables.First().Smallest().UserKey
	l.store.compactor.add(pebble.KeyRange{Start: key, End: keyAfter(key)})
	return len(sublevels)
}

// compactIfScattered has the states and commits compacted if they are in many tables. If no flush connects the streams,
// each one leaves a low pile of tiny tables, and Pebble would collect thousands of those.
func (l level0) compactIfScattered() {
	span, tables := pebble.KeyRange{Start: []byte{format.StateSpace}, End: []byte{format.EntrySpace}}, 0
	for _, sublevel := range l.store.db.DebugCurrentVersion().L0SublevelFiles {
		for t := range sublevel.All() {
			if contains(span, t.Smallest().UserKey) {
				tables++
			}
		}
	}
	switch {
	case tables > fewSmallTables && l.store.Space().Cramped:
		// Each checkpoint leaves such tables, and one with the node's records. They would fill the rest of the disk.
		l.store.compactor.rush(pebble.KeyRange{Start: []byte{format.MetaSpace}, End: span.End})
	case tables > manySmallTables && !l.store.room.lacking():
		l.store.compactor.add(span)
	}
}
