package activity

import (
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/replication"
)

// Sender is the START_REPLICATION that a session runs.
type Sender struct {
	Slot       string
	CatchingUp bool // the sender has not yet sent all entries that existed when it began
	logical.Status
}

// TemporarySlot is a replication slot that ends with its session.
type TemporarySlot struct {
	Name, Plugin string
	Stream       replication.StreamID // 0 until the slot is bound to a stream
	Confirmed    replication.EntryID
}

// Uses reports whether the sender streams through a temporary slot of its session.
func (s *Sender) Uses(t TemporarySlot) bool { return s.Slot == t.Name }
