package logical

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// A PostgreSQL subscriber fills a new table with a sync worker, which reads through a second slot. Meanwhile the
// subscription's apply worker discards the table's entries. So the sync worker has to read up to the apply worker's
// position, which is its goal. But an apply worker that has just connected does not know its position:
//
//	1. The apply worker discards entries 1 to 100, confirms them, and loses its connection.
//	2. It asks for 0/0, since it has applied nothing. Its slot goes on after entry 100.
//	3. Before the keepalive with that position arrives, it tells the sync worker to catch up with 0/0.
//	4. The sync worker is there already, and calls the table filled. The apply worker adds entry 101.
//
// Sending the keepalive in one packet with the answer to START_REPLICATION would only make that race rarer. Nor can the
// two slots be compared: a sync worker says neither where it has stopped nor to which subscription it belongs. Instead
// a table is handed over only if both of these hold (R6):
//
//   - The sync worker's goal is beyond its start. The worker compares its position with its goal after each commit.
//     So it first gets an empty transaction that ends at its start, and then a keepalive beyond the start. A worker
//     whose goal is not beyond its start stops at that transaction, and never answers the keepalive.
//   - The sync worker already had its goal during that test. It waits for a goal only while there is an apply worker.
//     Otherwise it begins to stream, and the next apply worker can end the sync anywhere. So an apply worker that
//     comes back without its position first interrupts the syncs that may be its own: see Slot.InterruptsSyncs.
//
// Otherwise the sync worker gets an error before it has committed that the table is filled. PostgreSQL tries again,
// and keeps the rows. TestEveryHandOver explores all interleavings of the two workers.

// SyncOrigin is the position at which a sync worker's slot begins. It is below every position that an apply worker
// can have received.
const SyncOrigin LSN = commitOffset

// sendProbe sends a sync worker the empty transaction and the keepalive that are described above.
func (s *Sender) sendProbe() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	at := s.SyncFrom
	s.now = clock()
	s.dataLocked(at, append(appendWords([]byte{'B'}, uint64(at), s.now), 0, 0, 0, 0))
	s.dataLocked(at, appendWords([]byte{'C', 0}, uint64(at), uint64(at), s.now))
	return s.keepaliveLocked(at+1, true)
}

// checkHandOver returns an error if a sync worker has stopped at its start.
func (s *Sender) checkHandOver() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.SyncFrom == 0 || s.reported > s.SyncFrom {
		return nil
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "table synchronization has stopped too early").
		WithDetail("The subscription's apply worker may have discarded entries that the table does not have yet.").
		WithHint("PostgreSQL tries again. No rows are lost.")
}

// InterruptsSyncs reports whether an apply worker must first interrupt the table syncs of its stream. The arguments are
// the position that the worker has asked for, and the entry after which it resumes. A slot's first worker never has to,
// because only an earlier worker could have started a sync.
func (s Slot) InterruptsSyncs(asked LSN, after replication.EntryID) bool {
	return !s.New && (asked == 0 || asked.Entry() < after)
}

// ErrInterrupted is the error of a sync worker whose slot was restarted or dropped after the worker had connected.
func ErrInterrupted() error {
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "table synchronization was interrupted").
		WithDetail("A subscription has connected again without its position, and could end the synchronization too early.").
		WithHint("PostgreSQL tries again. No rows are lost.")
}
