package pgfront

import (
	"context"
	"errors"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
)

// maxOvertaken limits how often one statement starts again.
const maxOvertaken = 8

// repeatOvertaken runs a statement, and again with new pins if a trim has erased its entries before it has returned a row.
// Members that are short of space erase at once. Without this, even the shortest query of a stream that is often trimmed
// would fail there.
//
// A statement fails instead if it has changed a slot, or its query has a tail: its second run would succeed without the
// entries that have arrived during the first. q may be nil.
func repeatOvertaken(s *session, q *query.Prepared, run func() (rows int64, err error)) (rows int64, err error) {
	changed := s.slotChanges
	for range maxOvertaken {
		rows, err = run()
		_, overtaken := errors.AsType[reading.Overtaken](err)
		if !overtaken || rows > 0 || s.slotChanges > changed || q != nil && q.Follows() {
			break
		}
	}
	return rows, err
}

// executeFirst is executeIn for a query that has not started.
func (s *session) executeFirst(ctx context.Context, p *portal, q *query.Prepared, most int64) error {
	_, err := repeatOvertaken(s, q, func() (int64, error) {
		if p.result != nil {
			_ = p.result.rows.Close() // they have failed
			p.result = nil
		}
		before := s.meter.cost.Rows
		err := s.executeIn(ctx, p, most)
		return s.meter.cost.Rows - before, err
	})
	return err
}
