package insert

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// A counter is the sequence of a table's serial column. An INSERT draws the counter's numbers for many rows at once, after
// it has computed their values. PostgreSQL draws them one at a time. Calls of currval(), lastval(), nextval() and setval()
// within the statement can observe the order of the draws. PostgreSQL's order is:
//
//	one row of VALUES       all columns are computed in the table's order, the counter among them
//	several rows            each row in the statement's order, and then the counter if the statement omits it
//	INSERT … SELECT         a row of the query, and then the counter
//	RETURNING               before the next row
//
// To match that, the statement counts the numbers that PostgreSQL would have drawn so far. When one of these
// functions is called, it draws those numbers first.

var (
	errCounterInQuery = pgerror.Unsupported("reading the table's own counter in this form of VALUES").
				WithDetail("After WITH, or with a function that returns a set, the row's number is drawn too late.").
				WithHint("Give the counter's column the value nextval(), before the columns that need its number.")
	errCounterInReturning = pgerror.Unsupported("currval() or lastval() in RETURNING of these rows").
				WithDetail("The statement has several rows, and they do not each draw exactly one number.").
				WithHint("Return the counter's column.")
)

// addValuesInOrder is like addValues, for values that call currval(), lastval(), nextval() or setval().
func (in *insertion) addValuesInOrder(ctx context.Context, args []query.Value) error {
	p, g := in.plan, in.plan.given
	var numbers []int64
	owed := 0
	draw := func() error {
		err := g.draw(ctx, p.session, owed)
		for i := range owed {
			numbers = append(numbers, g.next+int64(i))
		}
		owed = 0
		return err
	}
	p.session.Counters().PutOff(&p.desc, draw)
	defer p.session.Counters().EndPutOff()
	width, order := len(g.targets), p.evaluationOrder()
	values, err := p.values.EvalInOrder(ctx, args, func(evaluate func(int) bool) {
		for n := range p.stmt.Rows {
			for _, i := range order {
				omitted := i == width
				if (omitted || g.places[i] == g.counter) && g.generates(g.counter, p.defaultsOf(n)) {
					owed++
				} else if !evaluate(n*width + i) {
					return
				}
			}
			if len(order) > width {
				p.session.Counters().RefuseReads(session.ErrPreviousNumber)
			}
		}
	})
	if err == nil {
		err = draw()
	}
	for n := 0; n < len(p.stmt.Rows) && err == nil; n++ {
		if g.generates(g.counter, p.defaultsOf(n)) {
			g.next, numbers = numbers[0], numbers[1:]
		}
		err = in.add(ctx, values[n*width:][:width], p.defaultsOf(n))
	}
	return err
}

// evaluationOrder returns the indexes of the values of a row. An index beyond the last value stands for the counter,
// if the statement omits its column.
func (p *Plan) evaluationOrder() []int {
	places := p.given.places
	if p.given.generates(p.given.counter, nil) {
		places = append(slices.Clip(places), p.given.counter)
	}
	order := make([]int, len(places))
	for i := range order {
		order[i] = i
	}
	if len(p.stmt.Rows) == 1 {
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(places[a], places[b]) })
	}
	return order
}

// putOffDrawOfQuery postpones the draws for a query's rows. The callback flush draws the numbers for the rows so far.
func (p *Plan) putOffDrawOfQuery(flush func() error) {
	p.session.Counters().PutOff(&p.desc, flush)
	isValues := p.stmt.Query == nil || p.stmt.Query.ValuesLists != nil
	if isValues && slices.ContainsFunc(p.given.places, func(place int) bool { return place >= p.given.counter }) {
		p.session.Counters().RefuseReads(errCounterInQuery)
	}
}

// drawsOnePerRow reports whether each row takes a number from the counter, and the statement moves no counter in any
// other way.
func (p *Plan) drawsOnePerRow() bool {
	return !p.rowCalls.Moves && !p.returningCalls.Moves &&
		p.given.generates(p.given.counter, p.defaultsOf(0)) && p.numberedRows() == len(p.stmt.Rows)
}

// checkReturnedCalls returns an error if RETURNING reads a counter, but the counter's value after each row cannot be
// reconstructed. The problem is that RETURNING is evaluated only after all rows have been built.
func (p *Plan) checkReturnedCalls(rows int) error {
	if rows > 1 && p.returningCalls.Reads && !p.rewinds && (p.rowCalls.Moves || p.numberedRows() > 0) {
		return errCounterInReturning
	}
	return nil
}

// rewindCounter makes currval() and lastval() return the counter number of the given row, so that the row's RETURNING
// sees that number.
func (p *Plan) rewindCounter(row []query.Value) (restore func()) {
	return p.session.Counters().Rewind(&p.desc, row[reading.DataColumn+p.given.counter].Int())
}
