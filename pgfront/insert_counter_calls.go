package pgfront

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// An INSERT draws the numbers of many rows at once, after it has computed their values. PostgreSQL draws them one at a
// time. Calls of currval(), lastval(), nextval() and setval() within the statement can observe its order, which is:
//
//	one row of VALUES       all columns are computed in the table's order, the counter among them
//	several rows            each row in the statement's order, and then the counter if the statement omits it
//	INSERT … SELECT         a row of the query, and then the counter
//	RETURNING               before the next row
//
// So the statement notes the numbers that PostgreSQL would have drawn by now, and such a call draws them first.

// pendingDraw is the draw that a running INSERT has put off.
type pendingDraw struct {
	table query.OID
	draw  func() error // nil if there is none
	// unreadable, if set, is the error for reading the table's counter now.
	unreadable error

	counters *counters
	before   query.OID // counters.latest when the statement began
	foreign  bool      // lastval() was then about something other than this table
}

func newPendingDraw(p *insertPlan, draw func() error) pendingDraw {
	s := p.session
	d := pendingDraw{table: streamOID(p.desc.ID), draw: draw, counters: &s.view.counters, before: s.view.counters.latest}
	_, claimed := s.claims.lastEntry(0)
	_, shared := s.shared.lastEntry(0)
	d.foreign = d.before != d.table && (d.before != 0 || claimed || shared)
	return d
}

// beforeRead precedes currval() of a table, or lastval() if that is 0.
func (d *pendingDraw) beforeRead(table query.OID) error {
	switch {
	case d.draw == nil, table != 0 && table != d.table:
		return nil
	case d.unreadable != nil:
		return d.unreadable
	}
	if err := d.draw(); err != nil {
		return err
	}
	// In INSERT INTO items (order_id) VALUES (lastval()), PostgreSQL stores the item's number, and release 0.8 the order's.
	// Either answer would silently store wrong rows for a program that expects the other, so the statement fails.
	if table == 0 && d.foreign && d.counters.latest == d.table {
		d.counters.latest = d.before // so that a repetition fails too
		return errWhichLastval
	}
	return nil
}

// beforeMove precedes nextval() or setval(). It draws even if the call is for another table, because lastval() depends
// on the order of all draws. A row that reads a counter after such a call is not asking for its own number.
func (d *pendingDraw) beforeMove() error {
	if d.draw == nil {
		return nil
	}
	d.foreign = false
	if d.unreadable == errPreviousNumber {
		d.unreadable = nil
	}
	return d.draw()
}

var (
	errWhichLastval = pgerror.Unsupported("lastval() of another table in an INSERT that has drawn a number").
			WithDetail("It would be the number of this statement, and not that of the previous one.").
			WithHint("Name the sequence, as in currval('orders_id_seq').")
	errPreviousNumber = pgerror.Unsupported("reading the table's own counter in several rows of VALUES").
				WithDetail("Each row would get the number of the previous row, and not its own.").
				WithHint("List the counter's column first, with DEFAULT as its value. For another table's number, use currval().")
	errCounterInQuery = pgerror.Unsupported("reading the table's own counter in this form of VALUES").
				WithDetail("After WITH, or with a function that returns a set, the row's number is drawn too late.").
				WithHint("Give the counter's column the value nextval(), before the columns that need its number.")
	errCounterInReturning = pgerror.Unsupported("currval() or lastval() in RETURNING of these rows").
				WithDetail("The statement has several rows, and they do not each draw exactly one number.").
				WithHint("Return the counter's column.")
)

// addValuesInOrder is addValues for values that call a function of a counter.
func (in *insertion) addValuesInOrder(ctx context.Context, args []query.Value) error {
	p, g := in.plan, in.plan.given
	var numbers []int64
	owed := 0
	pending := &p.session.view.counters.pending
	defer func() { *pending = pendingDraw{} }()
	*pending = newPendingDraw(p, func() error {
		err := g.draw(ctx, p.session, owed)
		for i := range owed {
			numbers = append(numbers, g.next+int64(i))
		}
		owed = 0
		return err
	})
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
				pending.unreadable = errPreviousNumber
			}
		}
	})
	if err == nil {
		err = pending.draw()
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
func (p *insertPlan) evaluationOrder() []int {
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

// pendingDrawOfQuery is for a query whose rows wait for their numbers until flush.
func (p *insertPlan) pendingDrawOfQuery(flush func() error) pendingDraw {
	d := newPendingDraw(p, flush)
	isValues := p.stmt.Query == nil || p.stmt.Query.ValuesLists != nil
	if isValues && slices.ContainsFunc(p.given.places, func(place int) bool { return place >= p.given.counter }) {
		d.unreadable = errCounterInQuery
	}
	return d
}

// drawsOnePerRow reports whether each row takes a number from the counter, and the statement moves no counter otherwise.
func (p *insertPlan) drawsOnePerRow() bool {
	return !p.rowCalls.Moves && !p.returningCalls.Moves &&
		p.given.generates(p.given.counter, p.defaultsOf(0)) && p.numberedRows() == len(p.stmt.Rows)
}

// checkReturnedCalls returns an error if RETURNING reads a counter whose value after each row is unknown. RETURNING is
// evaluated only after all rows have been made.
func (p *insertPlan) checkReturnedCalls(rows int) error {
	if rows > 1 && p.returningCalls.Reads && !p.rewinds && (p.rowCalls.Moves || p.numberedRows() > 0) {
		return errCounterInReturning
	}
	return nil
}

// rewindCounter makes currval() and lastval() return the number of a row, for its RETURNING.
func (p *insertPlan) rewindCounter(row []query.Value) (restore func()) {
	c, table := &p.session.view.counters, streamOID(p.desc.ID)
	number, latest := c.current[table], c.latest
	c.setCurrent(&p.desc, row[reading.DataColumn+p.given.counter].Int())
	c.latest = table
	return func() { c.current[table], c.latest = number, latest }
}
