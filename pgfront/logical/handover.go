package logical

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
)

// PostgreSQL fills a new table through a second slot, up to the position of its apply worker, which has discarded
// the entries before that. But an apply worker that has just connected does not know its position:
//
//	1. The apply worker discards entries 1 to 100, confirms them, and loses its connection.
//	2. It asks for 0/0, since it has applied nothing. Its slot goes on after entry 100.
//	3. Before the keepalive with that position arrives, it tells the sync worker to catch up with 0/0.
//	4. The sync worker is there already, and calls the table filled. The apply worker adds entry 101.
//
// To send the keepalive in one packet with the answer to START_REPLICATION would only make that rarer. Instead the
// sync worker has to show that its goal is beyond its start (R6). It compares the two after each commit, so it first
// gets an empty transaction that ends at its start, and then a keepalive beyond that. If it stops without answering
// the keepalive, it gets an error before it has committed that the table is filled, and PostgreSQL tries again.

// SyncOrigin is where the slot of a sync worker begins. Any position that an apply worker has heard is beyond it.
const SyncOrigin LSN = commitOffset

// sendProbe sends the empty transaction and the keepalive.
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
