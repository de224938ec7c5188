package state

import (
	"cmp"

	"github.com/walle-log/walle/replication"
)

// A table's counter hands out the numbers of its generated column, and a number is reserved before its row is made. So
// if a counter is read after an entry was committed, the counter is at least as high as the number in that entry. The
// counter is then called sure up to that entry.
//
//	entries   1 ………………………… Sure │ …………………… end
//	          the counter is trusted │ these are searched for higher numbers after a recovery or restore
//
// A backup reads the counter after it has read all entries, so the counter is sure for the whole backup. The catalog
// learns of entries when they are archived, so its counter is sure for those. The search therefore never has to read
// the archive.

// SavedCounter is the state of a counter as backups and the archive store it. The names of its fields are part of
// their formats. Before Version12, only Counted is set.
type SavedCounter struct {
	Counted     int64               `json:",omitempty"` // Counted.Last
	CounterSure replication.EntryID `json:",omitempty"` // Counted.Sure
	// CounterSpent is Counted.Spent. An earlier state of the table may have numbers up to this one.
	CounterSpent int64 `json:",omitempty"`
}

// SaveCounter returns the counter of d. The parameter committed is the id of an entry that was committed before s was
// read, or 0.
func (s *Snapshot) SaveCounter(d *Desc, committed replication.EntryID) SavedCounter {
	if _, counts := d.Schema.CounterIndex(); !counts || s.cluster < Version12 {
		return SavedCounter{}
	}
	n := d.Counted
	if n.Doubted == 0 {
		n.Sure = max(n.Sure, d.Extent().Last.ID, committed)
	}
	return SavedCounter{Counted: n.Last, CounterSure: n.Sure, CounterSpent: n.Spent}
}

// recoverCounter updates the counter of a table that resumes as d after a recovery. It ends the block of numbers that
// the sequencer had reserved. The next block will begin above the counter in the catalog, above the counter in the
// archive's record, and above the numbers in the entries for which neither counter is sure.
func (f *Fold) recoverCounter(old, d *Desc, c *StreamResumed) {
	if _, counts := d.Schema.CounterIndex(); !counts {
		return
	}
	known, recorded := f.now.SaveCounter(old, 0), cmp.Or(c.Recorded, new(Recorded)).Counter
	n := cmp.Or(d.Counted, d.Schema.uncounted()) // the catalog may have lost the table
	n.Last, n.Doubted = max(n.Last, recorded.Counted), f.now.version
	n.Spent = max(n.Spent, recorded.CounterSpent)
	n.Sure = min(max(known.CounterSure, recorded.CounterSure), c.Kept) // later ids may be issued again
	d.Counted = f.now.interrupted(n)
}

// restoredCounter returns the counter of a stream that is being restored.
func (s *Snapshot) restoredCounter(c *StreamRestored) Counted {
	n, inherited := c.Stream.Schema.uncounted(), c.Inheritance
	if _, counts := c.Stream.Schema.CounterIndex(); !counts {
		return n
	}
	n.Sure = inherited.CounterSure
	if inherited.CounterTrusted && s.cluster >= Version12 {
		n.Last = cmp.Or(inherited.Counted, n.Last)
	} else {
		n.Last, n.Doubted = max(inherited.Counted, n.Last), s.version
	}
	return s.interrupted(n)
}
