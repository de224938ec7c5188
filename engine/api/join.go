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
	// GivenUp is the last entry that a survivor deletes at once. A survivor deletes entries if the log continues after
	// the entry in the field After, if the survivor has missed a trim, or if another survivor's log begins later.
	GivenUp replication.EntryID
	// Unsure says that another copy of the cluster may have archived or trimmed those entries.
	Unsure bool
	// Alone says that the archive is the only survivor, so any copy that a member has is void.
	Alone bool
}
