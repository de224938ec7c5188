package statement

import (
	"errors"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
)

// maxOvertaken limits how often one statement starts again.
const maxOvertaken = 8

// RepeatOvertaken runs a statement, and again with new pins if a trim has erased its entries before it has returned a row.
// Members that are short of space erase at once. Without this, even the shortest query of a stream that is often trimmed
// would fail there.
//
// A statement fails instead if it has changed a slot, or its query has a tail: its second run would succeed without the
// entries that have arrived during the first. q may be nil.
func RepeatOvertaken(s *session.Session, q *query.Prepared, run func() (rows int64, err error)) (rows int64, err error) {
	changed := s.SlotChanges()
	for range maxOvertaken {
		rows, err = run()
		_, overtaken := errors.AsType[reading.Overtaken](err)
		if !overtaken || rows > 0 || s.SlotChanges() > changed || q != nil && q.Follows() {
			break
		}
	}
	return rows, err
}
