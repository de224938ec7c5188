package statement

import (
	"errors"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
)

// maxOvertaken limits how often one statement starts again.
const maxOvertaken = 8

// RepeatOvertaken runs a statement, and retries it with new pins if a trim erases its entries before it has returned a
// row. Members that are short of space erase trimmed entries at once. Without the retry, even the shortest query of a
// frequently trimmed stream would fail on such members.
//
// There is no retry if the statement has changed a slot. Nor is there one if its query has a tail, because the second
// run would miss the entries that arrived during the first. q may be nil.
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
