package session

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// A snapshot of several streams includes the entries up to a certain appended_at, so an entry must not be dated before
// anything that it depends on. All rows of a transaction (its group) have one date, which cannot change once the client
// has seen it. Without a further rule, this could happen:
//
//  1. Ben's block inserts a payment, and RETURNING shows the time 10:00.
//  2. Anna takes a snapshot at 10:01. Then Cleo commits an order.
//  3. Ben sees that order, adds its payment to his block, and commits. That entry is dated 10:00 too.
//  4. Anna's snapshot has the payment without its order.
//
// So a transaction block learns the date of its rows only if it asks for just their term and appended_at (see
// showsDate), and then takes no more rows. An implicit transaction may learn the date, and still takes further rows
// unless they could depend on something newer.

// showsDate reports whether a scan of the transaction's own rows must fix their appended_at. In a block, that is
// necessary only if the query selects term and appended_at and no declared column. The command walle outbox runs such a
// query to record what it is about to commit. Other queries rarely care about the time, and fixing it would keep their
// transactions from inserting more rows.
func (s *Session) showsDate(spec *relation.ScanSpec) bool {
	if !s.tx.block || !spec.Uses(reading.AppendedColumn) {
		return spec.Uses(reading.AppendedColumn)
	}
	onlyStamp := spec.Columns != nil && spec.Columns[reading.TermColumn] && !slices.Contains(spec.Columns[reading.DataColumn:], true)
	return onlyStamp && !spec.Needs(reading.AppendedColumn)
}

// CheckUndated returns an error if the group's appended_at is already fixed, and the next rows may depend on something
// that happened later. The parameter late means that the rows come from a query or from COPY.
func (s *Session) CheckUndated(late bool) error {
	g, r := &s.tx.group, s.out.reply
	if g.Empty() || !g.isDated() {
		return nil
	}
	if flushed := r != nil && r.results != nil && r.results.flushed; !late && !flushed && !s.tx.block {
		return nil
	}
	return pgerror.Newf(pgerrcode.FeatureNotSupported,
		"cannot add rows to a transaction that has shown their appended_at in stream \"%s\"", g.desc().Name).
		WithDetail("All rows of a transaction have one time, which would precede what these rows may depend on.").
		WithHint(failure.NothingAppended + "Leave appended_at out of RETURNING and of queries, or commit before the next rows.")
}
