package query

import "context"

// moment says what a part of a statement with a tail sees. A history and the tail that continues it must meet, so both go
// by the statement's snapshot:
//
//	SELECT * FROM s UNION ALL SELECT * FROM tail('s')
//
// But the entries of a tail may refer to rows that are newer than any snapshot, so what is read for them shows the present.
// The outermost part that chooses a moment decides for all within it, but beforeTail overrides atPresent.
type moment uint8

const (
	// besideTail is the default: tables show the present, and tails begin at the snapshot.
	besideTail moment = iota
	// atSnapshot is for a history in a branch of UNION ALL, and for all that says where a tail begins.
	atSnapshot
	// atPresent is for a part that runs again for each row of a tail. A tail within it begins when it is first read.
	atPresent
	// beforeTail is for what reads a followed stream once: see tail_once.go. It lacks the entries after the snapshot, and
	// those that a trim has removed since.
	beforeTail
	// afterWait is for the range of a tail once the statement has waited for entries: see tail_wait.go. All of it shows the present.
	afterWait
)

// enter begins a part of the statement, which lasts until leave gets the result.
func (r *run) enter(m moment) (former moment) {
	if former = r.moment; former == besideTail || (former == atPresent && m == beforeTail) {
		r.moment = m
	}
	return former
}

func (r *run) leave(former moment) { r.moment = former }

// openAt opens a plan as a part of the statement that has a moment.
func (r *run) openAt(m moment, p planNode, outer *frame) (Rows, error) {
	defer r.leave(r.enter(m))
	rows, err := p.open(r, outer)
	if err != nil || m == besideTail {
		return rows, err
	}
	return &momentRows{Rows: rows, run: r, moment: m}, nil
}

// momentRows keep their moment for the scans that they open while they are read.
type momentRows struct {
	Rows
	run    *run
	moment moment
}

func (it *momentRows) Next(ctx context.Context) bool {
	defer it.run.leave(it.run.enter(it.moment))
	return it.Rows.Next(ctx)
}
