package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/internal/statelog"
)

// mark is the log entry that completes a snapshot or a checkpoint. Until its mark is committed, a snapshot does
// not count.
//
// The data of a snapshot are appended in parts, which lie between the snapshot's position and its mark, mixed with
// later commands. Each part begins with the mark's ID, so that the parts of an abandoned snapshot are ignored. A
// checkpoint has no parts, and its mark is encoded as an anchor with a body (see anchor).
type mark struct {
	ID          uint64
	Entry, Term int64 // the position of the last command that the state contains, or of a later anchor

	// Only for a snapshot:
	Parts, Size int64
	Hash        [sha256.Size]byte

	// Only for a checkpoint:
	StateEntry, StateTerm int64 // the position as the program knows it, since the program does not see anchors
	Reference             string

	foundAt int64 // the id of the mark's own entry, if lastMark has returned the mark
}

func (m mark) isCheckpoint() bool { return m.StateEntry != 0 }

// covers reports whether the whole state can be rebuilt from the snapshot and the entries whose ids are at least
// first.
func (m mark) covers(first int64) bool { return m.Entry+1 >= first }

// statePosition is the position that the callbacks of State get for this mark.
func (m mark) statePosition(fingerprint int64) Position {
	if m.isCheckpoint() {
		return Position{fingerprint, m.StateEntry, m.StateTerm}
	}
	return Position{fingerprint, m.Entry, m.Term}
}

func (m mark) partHeader() []byte {
	return binary.BigEndian.AppendUint64([]byte(statelog.SnapshotHeader), m.ID)
}

// anchor returns an entry that changes no state. It is encoded as an empty part that belongs to no snapshot. A
// leader appends an anchor to give a snapshot a position when the log has no suitable command.
func anchor() []byte { return []byte(statelog.AnchorHeader) }

// format returns the beginning of a mark's entry, and the fields of fixed size that follow.
func (m *mark) format(checkpoint bool) (header []byte, fields []any) {
	if checkpoint {
		return anchor(), []any{&m.ID, &m.Entry, &m.Term, &m.StateEntry, &m.StateTerm}
	}
	return []byte(statelog.SnapshotEndHeader), []any{&m.ID, &m.Entry, &m.Term, &m.Parts, &m.Size, &m.Hash}
}

func (m mark) encode() []byte {
	data, fields := m.format(m.isCheckpoint())
	for _, field := range fields {
		data, _ = binary.Append(data, binary.BigEndian, field) // it has a fixed size
	}
	return append(data, m.Reference...)
}

func decodeMark(e statelog.Entry) (m mark, err error) {
	_, fields := m.format(e.Kind == statelog.Checkpoint)
	rest := bytes.NewBuffer(e.Body)
	for _, field := range fields {
		if binary.Read(rest, binary.BigEndian, field) != nil {
			return mark{}, errors.New("is too short for the end of a snapshot")
		}
	}
	m.Reference = rest.String()
	return m, nil
}

// beginsWith returns an SQL condition that selects the entries that begin with the given header.
func beginsWith(header string) string {
	return fmt.Sprintf(`substr(data, 1, %d) = '\x%x'::bytea`, len(header), header)
}

// These SQL expressions let a node distinguish the kinds of entries.
var (
	entryIsMark = fmt.Sprintf("(%s OR %s OR %s AND length(data) > %d)", beginsWith(statelog.SnapshotEndHeader),
		beginsWith(statelog.NamedMarkHeader), beginsWith(statelog.AnchorHeader), len(statelog.AnchorHeader))
	entryIsOfCommand = fmt.Sprintf(`(substr(data, 1, 1) < '\x%x'::bytea OR %s)`, statelog.SnapshotHeader, beginsWith(statelog.NamedHeader))

	// withoutParts is an expression for an entry's data that cuts the parts of snapshots to their first byte. It
	// saves the transfer for a state that needs no snapshot.
	withoutParts = fmt.Sprintf("CASE WHEN %s AND NOT %s THEN substr(data, 1, 1) ELSE data END",
		beginsWith(statelog.SnapshotHeader), beginsWith(statelog.AnchorHeader))
)

// onlyParts returns an expression that is an entry's data if the entry is a part of this snapshot, and otherwise
// null.
func (m mark) onlyParts() string {
	return "CASE WHEN " + beginsWith(string(m.partHeader())) + " THEN data END"
}

// olderThan returns an SQL condition that selects the entries of at least the given age.
func olderThan(age time.Duration) string {
	return fmt.Sprintf("appended_at <= now() - interval '%d milliseconds'", age.Milliseconds())
}

// upTo returns an SQL condition that selects the given entry and all earlier entries.
func upTo(entry int64) string { return fmt.Sprint("entry_id <= ", entry) }

// lastMark returns the newest mark whose entry meets the conditions, or else the zero mark.
func (r *Replica) lastMark(ctx context.Context, conditions ...string) (mark, error) {
	const sql = "SELECT entry_id, data, appended_at FROM %s WHERE %s ORDER BY entry_id DESC LIMIT 1"
	condition := strings.Join(append([]string{entryIsMark}, conditions...), " AND ")
	row, err := r.search(ctx, fmt.Sprintf(sql, r.stream.sql(), condition))
	if err != nil || row == nil {
		return mark{}, err
	}
	m, err := decodeMark(statelog.Parse(row[1]))
	if err != nil {
		return mark{}, fmt.Errorf("%w: entry %d of stream %q %v", ErrCorrupt, bigint(row[0]), string(r.stream), err)
	}
	m.foundAt = bigint(row[0])
	raise(&r.machine.markedAt, epoch+bigint(row[2]))
	return m, nil
}

// commandsAfter returns the bytes of the commands that follow an entry.
func (r *Replica) commandsAfter(ctx context.Context, entry int64) (int64, error) {
	const sql = `SELECT sum(length(data) + %d)::bigint FROM %s WHERE entry_id > %d AND %s`
	row, err := r.search(ctx, fmt.Sprintf(sql, entryOverhead, r.stream.sql(), entry, entryIsOfCommand))
	if err != nil {
		return 0, err
	}
	return bigint(row[0]), nil
}

// recallSnapshot looks up the last snapshot in the log, for a state that has survived a restart or was fetched.
// Such a state has not seen the snapshot's mark, and has not counted the commands since then. Without the lookup,
// an instance that is restarted often would never take the next snapshot.
func (r *Replica) recallSnapshot(ctx context.Context) error {
	m := r.machine
	m.mu.Lock()
	unseen := m.resumed && m.snapshot.Load() == nil
	m.mu.Unlock()
	if !unseen {
		return nil
	}
	last, err := r.lastMark(ctx)
	if err != nil {
		return err
	}
	logged, err := r.commandsAfter(ctx, last.Entry)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.snapshot.Load() == nil {
		m.snapshot.Store(&last)
		m.resumed = false
		m.logged.drop(forever)
		m.logged.add(m.applied.Entry, logged)
	}
	return nil
}

// search runs a query that may scan the whole log before it returns its row. It fails if the name has passed to
// another stream. Otherwise a checkpoint of the new stream could replace this state, which may be the last copy of
// the old stream.
func (r *Replica) search(ctx context.Context, sql string) (row [][]byte, err error) {
	limit := patience
	err = r.client.askInTurn(ctx, r.stream, func(conn *conn) error {
		conn.watch(probeAfter, limit)
		limit = min(4*limit, time.Hour)
		result, err := conn.query(sql)
		if err != nil {
			return err
		}
		row = result.row
		id, err := r.stream.identify(conn)
		if err == nil && id.fingerprint() != r.machine.fingerprint {
			return r.stream.replaced()
		}
		return err
	})
	return row, err
}
