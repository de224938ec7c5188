package insert

import (
	"slices"

	"github.com/walle-log/walle/pgfront/sql"
)

// A driver's executemany sends hundreds of INSERTs without waiting for their results, and each draw of serial numbers
// is a round trip to the sequencer. So an INSERT asks the protocol what has arrived, and also draws for the INSERTs
// into the same table that directly follow it:
//
//	input   Bind Execute   Bind Execute   Bind Execute   Sync │ Bind Execute …
//	        draws 7 to 9   takes 8        takes 9             │ has not arrived yet, and draws for itself
//
// The numbers are still in real-time order, because the draw happens after each of these statements was sent and before
// it is answered. A statement that arrives after the draw lacks that guarantee, so it never gets numbers that are left
// over after an error.

// A lookahead draws at most 1/aheadShare of the column's range. Otherwise a few failed batches would use up a
// smallserial.
const aheadShare = 2048

// lookahead counts the numbers that the statements pipelined after a running INSERT will need. It does not plan them,
// so it may count a statement that is going to fail. That only leaves a gap in the numbers.
type lookahead struct {
	plan  *Plan
	count int

	last      sql.Statement // the last statement that was counted
	lastCount int
}

// lookAhead is called when an INSERT of VALUES is about to draw. It counts the numbers that the statements behind that
// INSERT will need.
func (p *Plan) lookAhead() (count int, until int64) {
	l := lookahead{plan: p}
	until = p.session.Protocol().VisitFollowing(p.stmt, l.addStatement)
	if l.count > 0 && p.stmt.NoticesDraws() {
		l.count = 0
	}
	return l.count, until
}

// addStatement counts the numbers that stmt needs. It returns false if stmt ends the series of INSERTs. stmt may be
// nil.
func (l *lookahead) addStatement(stmt sql.Statement) bool {
	insert, ok := stmt.(*sql.Insert)
	if !ok || insert.Stream.Name != l.plan.stmt.Stream.Name {
		return false
	}
	if stmt != l.last {
		if insert.NoticesDraws() {
			return false
		}
		l.last, l.lastCount = stmt, l.numberedRows(insert)
	}
	if schema := l.plan.desc.Schema; int64(l.count+l.lastCount) > schema.Columns[schema.Counter.Column-1].CounterMax()/aheadShare {
		return false
	}
	l.count += l.lastCount
	return true
}

// numberedRows is Plan.numberedRows for a statement that has no plan yet.
func (l *lookahead) numberedRows(insert *sql.Insert) (count int) {
	g := l.plan.given
	i := g.counter // the counter's index among the values of a row
	if len(insert.Columns) > 0 {
		i = slices.IndexFunc(insert.Columns, func(c sql.Column) bool { return g.layout.Index(c.Name) == g.counter })
	} else if 0 <= g.version && g.version < g.counter {
		i--
	}
	for _, row := range insert.Rows {
		if i < 0 || i >= len(row) || row[i].Kind == sql.ValueDefault {
			count++
		}
	}
	return count
}
