package statement

import (
	"errors"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
)

// maxOvertaken limits how many times RepeatOvertaken runs one statement.
const maxOvertaken = 8

// RepeatOvertaken calls run, which executes a statement, and calls it again if a trim has overtaken the statement.
//
// A statement fixes the range of entries that it reads when it starts. A concurrent trim may erase some of those entries
// before they are read, because a member that is short of disk space erases trimmed entries at once. The statement then
// fails with reading.Overtaken. The next run fixes a new range, which begins after the trim. Without this retry, even a
// short query of a frequently trimmed stream could fail.
//
// There is no retry if the failed run has returned a row or changed a replication slot, since neither can be undone. There
// is none either if the query q follows a stream with tail(): the second run would miss the entries that arrived during
// the first. q may be nil.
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
