package session

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// pendingDraw stands for the counter numbers that a running INSERT needs but has postponed drawing.
type pendingDraw struct {
	table query.OID
	draw  func() error // nil if there is none
	// unreadable, if it is not nil, is the error that any read of the table's counter gets now.
	unreadable error
}

// PutOff records that the running INSERT has postponed drawing numbers from a table's counter. Until EndPutOff,
// functions such as currval() and nextval() first call the given function to catch up.
func (c *Counters) PutOff(table *state.Desc, draw func() error) {
	c.pending = pendingDraw{table: StreamOID(table.ID), draw: draw}
}

// RefuseReads makes reads of the counter that was passed to PutOff fail with the given error.
func (c *Counters) RefuseReads(why error) { c.pending.unreadable = why }

// EndPutOff says that the INSERT owes no more draws.
func (c *Counters) EndPutOff() { c.pending = pendingDraw{} }

// Rewind makes currval() and lastval() return an earlier number of a table, until the returned function is called.
func (c *Counters) Rewind(d *state.Desc, to int64) (restore func()) {
	table := StreamOID(d.ID)
	number, latest := c.current[table], c.latest
	c.setCurrent(d, to)
	c.latest = table
	return func() { c.current[table], c.latest = number, latest }
}

// beforeRead catches up on postponed draws before currval() of a table, or before lastval() if table is 0.
func (d *pendingDraw) beforeRead(table query.OID) error {
	switch {
	case d.draw == nil, table != 0 && table != d.table:
		return nil
	case d.unreadable != nil:
		return d.unreadable
	}
	return d.draw()
}

// beforeMove catches up on postponed draws before nextval() or setval(). It does so even if the call is for another
// table, because lastval() depends on the order of all draws. It also lifts ErrPreviousNumber: a row that reads a
// counter after such a call is not asking for its own number.
func (d *pendingDraw) beforeMove() error {
	if d.draw == nil {
		return nil
	}
	if d.unreadable == ErrPreviousNumber {
		d.unreadable = nil
	}
	return d.draw()
}

var ErrPreviousNumber = pgerror.Unsupported("reading the table's own counter in several rows of VALUES").
	WithDetail("Each row would get the number of the previous row, and not its own.").
	WithHint("List the counter's column first, with DEFAULT as its value. For another table's number, use currval().")
