package store

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication/incarnation"
)

// The mark of a data directory is the number of the journal's next record. Every write raises it, and a restart
// continues it, so it costs no write of its own. Without a journal it was Pebble's sequence number, from
// which the records go on counting.

// Mark returns the mark after the newest batch of Apply that is durable, 0 before the first. It has risen
// when Wait returns. SetMeta does not raise it, or nodes that store each other's marks would never be idle.
func (s *Store) Mark() incarnation.Mark { return incarnation.Mark(s.mark.Load()) }

// FoundMark returns the mark at which Open found the directory. It is not below any that Mark has returned
// before, even after a crash.
func (s *Store) FoundMark() incarnation.Mark { return s.found }

// nextSeqNum returns the sequence number of db's next write. Pebble shows it only as that of a snapshot,
// so no other one may be open.
func nextSeqNum(db *pebble.DB) incarnation.Mark {
	snapshot := db.NewSnapshot()
	defer snapshot.Close()
	return incarnation.Mark(db.Metrics().Snapshots.EarliestSeqNum)
}

// raiseMark raises mark to the end of a change that is durable.
func raiseMark(mark *atomic.Uint64, end uint64) {
	for old := mark.Load(); old < end && !mark.CompareAndSwap(old, end); {
		old = mark.Load()
	}
}
