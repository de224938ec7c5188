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
// Pebble sees no reason to compact a staircase, or many low piles of tables side by side. So level0 asks the
// compactor to do it.
type level0 struct{ store *Store }

const (
	// manySublevels is the number of sublevels at which level0 asks for a compaction. Pebble starts its own much
	// earlier, if it sees a reason.
	manySublevels = 40
	// maxSublevels is the number of sublevels at which writes wait for that compaction.
	maxSublevels = 80
	// manySmallTables is the number of tables of states and commits at which level0 has them compacted. Each flush
	// makes two such tables.
	manySmallTables = 2 * maxSublevels
	// fewSmallTables replaces manySmallTables on a cramped disk.
	fewSmallTables = 4
	// stallPoll is how often a write that waits looks at level 0.
	stallPoll = 10 * time.Millisecond
	// stallRetry is how often a waiting write makes failed compactions try again.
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

// compactIfDeep returns the number of sublevels. If there are many, it asks the compactor to compact the highest pile
// of tables.
//
// The request names a single key. In level 0, Pebble adds all tables that are connected to that key by overlaps,
// which is the whole pile. In each lower level Pebble takes only the table with that key, whereas a wide span would
// rewrite all of them.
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

// compactIfScattered asks for a compaction of the states and commits if they are spread over many tables. When
// consecutive flushes have no stream in common, each flush leaves its own low pile of tiny tables, and Pebble would
// collect thousands of them.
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
