package query

import "context"

// Beside a tail, a stream shows the present, since an entry may refer to rows that are newer than any snapshot. But a
// history and the tail that continues it must meet:
//
//	SELECT * FROM s UNION ALL SELECT * FROM tail('s')
//
// So a history reads the statement's snapshot, and so does all that says where a tail begins or ends.

// enterSnapshot begins such a part of the statement, which lasts until leaveSnapshot gets the result.
func (r *run) enterSnapshot() (former bool) {
	former, r.atSnapshot = r.atSnapshot, true
	return former
}

func (r *run) leaveSnapshot(former bool) { r.atSnapshot = former }

// atSnapshot returns the open method of a plan that is such a part.
func atSnapshot(p planNode) func(*run, *frame) (Rows, error) {
	return func(r *run, outer *frame) (Rows, error) {
		defer r.leaveSnapshot(r.enterSnapshot())
		rows, err := p.open(r, outer)
		if err != nil {
			return nil, err
		}
		return &snapshotRows{Rows: rows, run: r}, nil
	}
}

// snapshotRows keep the snapshot for the scans that they open while they are read.
type snapshotRows struct {
	Rows
	run *run
}

func (it *snapshotRows) Next(ctx context.Context) bool {
	defer it.run.leaveSnapshot(it.run.enterSnapshot())
	return it.Rows.Next(ctx)
}
