package api

import (
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Mark is a committed entry without its content.
type Mark = node.Mark

// Join says how the survivors of a recovery join their logs to the archive. The zero value changes no log.
type Join struct {
	// After is the last archived entry, if the survivors' log ends before that entry. The survivors then begin a new
	// log after it.
	After Mark
	// GivenUp is the last entry that a survivor deletes at once. A survivor has to delete entries in three cases: the
	// field After is set, the survivor has missed a trim, or another survivor's log begins later.
	GivenUp replication.EntryID
	// Unsure says that another copy of the cluster may have archived or trimmed the entries up to GivenUp.
	Unsure bool
	// Alone says that the archive is the only survivor, so any copy that a member has is void.
	Alone bool
}
