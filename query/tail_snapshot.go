package query

import "context"

// In a statement with a tail, a scan normally reads the current state of its stream, because a new entry may refer to
// rows that are newer than any snapshot. But a history must end exactly where the tail that continues it begins:
//
//	SELECT * FROM s UNION ALL SELECT * FROM tail('s')
//
// So a history reads the statement's snapshot, and so does every expression that says where a tail begins or ends.

// enterSnapshot makes the scans that are opened from now on read the statement's snapshot. To undo that, pass its
// result to leaveSnapshot.
func (r *run) enterSnapshot() (former bool) {
	former, r.atSnapshot = r.atSnapshot, true
	return former
}

func (r *run) leaveSnapshot(former bool) { r.atSnapshot = former }

// atSnapshot returns an open function for p whose scans all read the statement's snapshot.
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

// snapshotRows enters the snapshot while its input is read, since the input may open further scans then.
type snapshotRows struct {
	Rows
	run *run
}

func (it *snapshotRows) Next(ctx context.Context) bool {
	defer it.run.leaveSnapshot(it.run.enterSnapshot())
	return it.Rows.Next(ctx)
}
