package session

import (
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// exportVersion exposes the version column to pg_dump for a table that has the option "key". Nothing else in a dump
// records the order of a key's rows.
func (q *QuerySession) exportVersion(d *relation.Desc) {
	if d.IsTable() && d.Key != nil && !d.Key.Unique && pgcatalog.Exports(q) {
		d.Exposed = max(d.Exposed, 1)
	}
}
