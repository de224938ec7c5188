package store

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication/incarnation"
)

// The mark of a data directory is a counter that only grows, so other nodes can notice a directory that was restored
// from an old copy (package incarnation). It is the number of the journal's next record. Every write raises it, and a
// restart continues it, so it needs no write of its own. Before the journal existed, the mark was Pebble's sequence
// number, and the record numbers continue from there.

// Mark returns the mark after the newest durable batch of Apply, or 0 before the first. The mark has risen by the time
// that Wait returns. SetMeta does not raise it. Nodes store each other's marks, so each such write would otherwise
// cause another one, and the nodes would never be idle.
func (s *Store) Mark() incarnation.Mark { return incarnation.Mark(s.mark.Load()) }

// FoundMark returns the mark at which Open found the directory. It is not below any that Mark has returned
// before, even after a crash.
func (s *Store) FoundMark() incarnation.Mark { return s.found }

// nextSeqNum returns the sequence number of db's next write. Pebble reveals it only as the sequence number of the
// earliest snapshot, so no other snapshot may be open.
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
