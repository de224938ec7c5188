package session

import (
	"cmp"
	"context"
	"strconv"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/replication"
)

// The rows of a shared stream get their ids at the commit. Once COMMIT is answered, a connection pool may hand the
// session to another client without the node noticing. So the last id is sent together with the answer to COMMIT.

// LastEntryStatus is the parameter that COMMIT reports.
const LastEntryStatus = "walle.last_entry_id"

// reportLastEntry tells the client the last entry that its COMMIT has appended to a shared stream; 0 means that the
// COMMIT has appended nothing.
func reportLastEntry(s *Session, last replication.EntryID) {
	value := ""
	if last != 0 {
		value = strconv.FormatUint(uint64(last), 10)
	}
	settingsOwner{s}.ReportSetting(LastEntryStatus, value)
}

// LastEntry implements currval() for the stream with the given OID, and lastval() if the OID is 0. It returns the last
// entry_id that the session was given. If that id belongs to an uncommitted row, the row must get exactly this id at
// the commit, or else the transaction fails.
//
// For a table with a counter, LastEntry returns the counter's last number instead. The exception is lastval() for a
// client that sees tables as streams.
func (q *QuerySession) LastEntry(stream query.OID) (id int64, ok bool, err error) {
	s := q.session
	ofCounter := stream != 0 || !s.tablesAsStreams()
	if ofCounter {
		if err := q.Counters.pending.beforeRead(stream); err != nil {
			return 0, false, err
		}
	}
	table := cmp.Or(stream, q.Counters.latest)
	id, ok = q.Counters.current[table] // the value remains even if the table is dropped
	if _, counts := q.Counters.find(table); ofCounter && (counts || (ok && stream == 0)) {
		return id, ok, nil
	}
	if g := &s.tx.group; !g.Empty() && (stream == 0 || stream == StreamOID(g.desc().ID)) {
		g.promised = true
		return int64(g.Next()) - 1, g.shared == nil, nil // the rows of a shared stream have no ids until the commit
	}
	d, exists := s.node.cfg.Catalog.Snapshot().StreamByOID(uint32(stream))
	if stream != 0 && !exists {
		return 0, false, nil
	}
	if id, ok = s.claims.lastEntry(d.ID); ok {
		return id, true, nil
	}
	id, ok = s.shared.lastEntry(d.ID)
	return id, ok, nil
}

// DiscardSequences makes lastval() and currval() undefined again.
func DiscardSequences(_ context.Context, s *Session, _ *sql.Discard) error {
	s.view.Counters = Counters{session: s}
	s.claims.last.Store(nil)
	for _, last := range s.claims.lastIDs {
		last.Store(0)
	}
	s.shared.latest.Store(0)
	for _, last := range s.shared.last {
		last.Store(0)
	}
	return nil
}
