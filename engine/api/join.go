package api

import (
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Mark is a committed entry without its content.
type Mark = node.Mark

// Join says how the survivors of a recovery go on with the archive. The zero value changes no log.
type Join struct {
	// After is the last archived entry if their log ends before it. They then begin a new one there.
	After Mark
	// GivenUp is the last entry that a survivor loses at once: to After, to a trim that it has missed, or since another
	// one begins later.
	GivenUp replication.EntryID
	// Unsure says that another copy of the cluster may have archived or trimmed those entries.
	Unsure bool
	// Alone says that the archive is the only survivor, so any copy that a member has is void.
	Alone bool
}
