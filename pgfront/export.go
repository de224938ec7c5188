package pgfront

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/pgcatalog"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// exportVersion shows pg_dump the version of a table with the option key. Nothing else in a dump orders the rows of a key.
func (q *querySession) exportVersion(d *relation.Desc) {
	if d.IsTable() && d.Key != nil && !d.Key.Unique && pgcatalog.Exports(q) {
		d.Exposed = max(d.Exposed, 1)
	}
}

// noteUnseen is called when a list of the streams lacks some that the role may not see. PostgreSQL would list them, and
// pg_dump would then fail. Here it would write an incomplete dump without a word.
func (q *querySession) noteUnseen() {
	if q.warnedOfUnseen || !pgcatalog.Exports(q) {
		return
	}
	q.warnedOfUnseen = true
	q.session.out.notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the dump leaves out the streams on which role \"%s\" has no privilege", q.User()).
		WithHint("To dump all streams, use a member of pg_read_all_data."))
}
