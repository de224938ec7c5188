package session

import (
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// exportVersion shows pg_dump the version of a table with the option key. Nothing else in a dump orders the rows of a key.
func (q *QuerySession) exportVersion(d *relation.Desc) {
	if d.IsTable() && d.Key != nil && !d.Key.Unique && pgcatalog.Exports(q) {
		d.Exposed = max(d.Exposed, 1)
	}
}
