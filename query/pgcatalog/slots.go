package pgcatalog

import (
	"context"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// SessionSlots may be implemented by a Session that has replication slots. Positions are those of type pg_lsn.
type SessionSlots interface {
	// CheckPublications returns an error if the client is a subscriber, and cannot subscribe to the named
	// publications.
	CheckPublications(ctx context.Context, names []string) error
	Slots(context.Context) ([]Slot, error)
	Senders(context.Context) ([]Sender, error)
	// CurrentLSN returns a position that a slot has reached only if it has caught up.
	CurrentLSN(context.Context) (CurrentLSN, error)

	CreateSlot(ctx context.Context, name, plugin string, temporary bool) (at uint64, err error)
	DropSlot(ctx context.Context, name string) error
	AdvanceSlot(ctx context.Context, name string, to uint64) (at uint64, err error)
	SlotChanges(context.Context, ChangesRequest) ([]Change, error)
}

// Slot is a row of pg_replication_slots.
type Slot struct {
	Name, Plugin    string
	Temporary, Lost bool
	PID             int32  // of the session that uses it; 0 if none does
	Confirmed       uint64 // 0 if it is not known
}

// Sender is a row of pg_stat_replication.
type Sender struct {
	PID               int32
	User, Application string
	Progress          *SenderProgress // nil if the role may not see it
}

// SenderProgress is how far a subscriber has come. A position that the subscriber has not reported is zero.
type SenderProgress struct {
	Client                          string
	Started, RepliedAt              time.Time
	CatchingUp                      bool
	Sent, Written, Flushed, Applied uint64
}

// CurrentLSN is the result of pg_current_wal_lsn().
type CurrentLSN struct {
	End uint64 // the exact position, which is the end of one slot's stream
	// Shown is the value that the client sees. It is slightly below End, so that a slot can recognize and ignore it
	// when a client reports it as its position: see logical.LSN.Vague.
	Shown uint64
}

// ChangesRequest is a call of pg_logical_slot_get_changes or one of its relatives.
type ChangesRequest struct {
	Slot    string
	UpTo    uint64
	Limit   int      // the most rows to return; the last transaction is always completed
	Options []string // names and values in turn
	Binary  bool     // the caller accepts bytes
	Confirm bool     // the slot moves past the changes
}

// Change is a row that pg_logical_slot_get_changes or one of its relatives returns.
type Change struct {
	LSN  uint64
	XID  uint32
	Data string
}

// slotRelation returns the relation for pg_replication_slots or pg_stat_replication, and nil for any other desc. These
// two relations ask other nodes, so unlike a lister they can fail.
func (cat Catalog) slotRelation(desc *relation.Desc) relation.Relation {
	switch s, ok := cat.Session.(SessionSlots); {
	case ok && desc.Name == "pg_replication_slots":
		return tableOf(desc, s.Slots, cat.slotRecord)
	case ok && desc.Name == "pg_stat_replication":
		return tableOf(desc, s.Senders, cat.senderRecord)
	}
	return nil
}

func tableOf[T any](desc *relation.Desc, list func(context.Context) ([]T, error), show func(T) record) relation.Relation {
	return relation.TableFunc(desc, func(ctx context.Context) (rows [][]Value, err error) {
		items, err := list(ctx)
		for _, item := range items {
			rows = append(rows, rowOf(desc, show(item), nil))
		}
		return rows, err
	})
}

func (cat Catalog) slotRecord(s Slot) record {
	rec := record{
		"slot_name": text(s.Name), "plugin": text(s.Plugin), "slot_type": text("logical"),
		"datoid": oidValue(DatabaseOID), "database": cat.databaseName(), "temporary": datum.Bool(s.Temporary),
		"active": datum.Bool(s.PID != 0), "confirmed_flush_lsn": lsnOrNull(s.Confirmed), "two_phase": datum.Bool(false),
	}
	if s.PID != 0 {
		rec["active_pid"] = datum.Int(int64(s.PID))
	}
	if s.Lost {
		rec["wal_status"] = text("lost")
	} else if s.Confirmed != 0 {
		rec["wal_status"], rec["restart_lsn"] = text("reserved"), lsnOrNull(s.Confirmed)
	}
	return rec
}

func (cat Catalog) senderRecord(s Sender) record {
	rec := record{"pid": datum.Int(int64(s.PID)), "usesysid": cat.sessionRole(text(s.User)), "usename": text(s.User),
		"application_name": text(s.Application)}
	p := s.Progress
	if p == nil {
		return rec
	}
	rec.setClient(p.Client)
	rec["backend_start"], rec["state"] = datum.Time(p.Started), text("streaming")
	rec["sent_lsn"], rec["write_lsn"] = lsnOrNull(p.Sent), lsnOrNull(p.Written)
	rec["flush_lsn"], rec["replay_lsn"] = lsnOrNull(p.Flushed), lsnOrNull(p.Applied)
	rec["sync_priority"], rec["sync_state"] = datum.Int(0), text("async")
	if p.CatchingUp {
		rec["state"] = text("catchup")
	}
	if !p.RepliedAt.IsZero() {
		rec["reply_time"] = datum.Time(p.RepliedAt)
	}
	return rec
}

func lsnOrNull(lsn uint64) Value {
	if lsn == 0 {
		return datum.Null
	}
	return datum.Int(int64(lsn))
}
