package session

import (
	"cmp"
	"math"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// newTables has what a sequencer would keep for the tables that a transaction has created, by their provisional ids. Each
// has a group of its own, so a transaction can fill several of them, and one existing stream.
type newTables struct {
	rows     map[replication.StreamID]*Group
	counters map[replication.StreamID]state.Counted // those that have moved

	bytes int64 // of all rows so far, also of those that were rolled back
	kept  memory.Charge
}

func IsNew(d *state.Desc) bool { return state.IsProvisional(d.ID) }

// GroupOf returns the group that takes the transaction's rows for a stream. It may have those of another one.
func (t *Transaction) GroupOf(stream replication.StreamID) *Group {
	if t.draft == nil || !state.IsProvisional(stream) {
		return &t.group
	}
	n := &t.draft.tables
	if n.rows == nil {
		n.rows = make(map[replication.StreamID]*Group)
	}
	if n.rows[stream] == nil {
		n.rows[stream] = new(Group)
	}
	return n.rows[stream]
}

// rowsOf returns the group with the transaction's rows for a stream, or nil if there are none.
func (t *Transaction) rowsOf(stream replication.StreamID) *Group {
	g := &t.group
	if t.draft != nil && state.IsProvisional(stream) {
		g = t.draft.tables.rows[stream]
	}
	if g == nil || g.Empty() || g.desc().ID != stream {
		return nil
	}
	return g
}

// count charges the session for another row.
func (n *newTables) count(a *memory.Account, payload []byte) error {
	const step = 32 << 10
	n.bytes += int64(len(payload) + RowOverhead)
	if n.bytes < n.kept.Bytes()+step {
		return nil
	}
	return n.kept.Keep(a, n.bytes)
}

func (n *newTables) counter(d *state.Desc) state.Counted {
	if moved, ok := n.counters[d.ID]; ok {
		return moved
	}
	return d.Counted
}

func (n *newTables) setCounter(id replication.StreamID, to state.Counted) {
	if n.counters == nil {
		n.counters = make(map[replication.StreamID]state.Counted)
	}
	n.counters[id] = to
}

// draw is sequencer.Service.Draw.
func (n *newTables) draw(d *state.Desc, count int64) (before int64) {
	c := n.counter(d)
	before = c.Last
	if count > 0 && count <= math.MaxInt64-before {
		c.Last += count
		n.setCounter(d.ID, c)
	}
	return before
}

// mustFit returns an error if the transaction has changed or lost a table since a statement that appends to it was bound.
// d may be nil.
func (d *draft) mustFit(planned *state.Desc) error {
	t, changed := d.changes().Table(planned.ID)
	if !changed && !IsNew(planned) {
		return nil
	}
	if t.After == nil || !t.After.Schema.Equal(planned.Schema) {
		return reading.ErrColumnsChanged(planned.Name)
	}
	return checkTrial(t)
}

// checkStatement returns an error if a statement has made a change that the transaction cannot commit. before is the view
// that it has found.
func (d *draft) checkStatement(before *state.Snapshot) error {
	for _, t := range d.Changes().Tables() {
		was := t.Before
		if earlier, ok := before.Draft().Table(t.ID()); ok {
			was = earlier.After
		}
		switch g := d.session.tx.rowsOf(t.ID()); {
		case g == nil, was == t.After:
		case t.After == nil:
			return errBehindRows("drop", t.Before.Name).WithHint("Leave the INSERT out, or COMMIT first.")
		case t.Before == nil: // the statement has tested the rows
			g.shared, g.keyed = new(*g.shared), nil
			g.shared.desc.Schema, g.planned = t.After.Schema, sequencer.PlannedAt(d.session.tx.statementTime, t.After.Schema)
		case t.After.Schema == nil:
		case len(t.After.Schema.Checks) > len(was.Schema.Checks), !hasSameKeys(was.Schema, t.After.Schema),
			len(commit.Unproven(was.Schema, t.After.Schema).NotNull) > 0:
			return errBehindRows("add a constraint to, or drop a key of,", t.After.Name).
				WithHint("Change the constraints before the first row, or after COMMIT.")
		default:
			if err := checkTrial(t); err != nil {
				return err
			}
		}
	}
	return cmp.Or(d.checkIndependent(), d.checkLoss())
}

func errBehindRows(verb, table string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot %s table \"%s\" in a transaction that has inserted into it", verb, table)
}

// checkTrial returns an error if the sequencer of an existing table cannot decide about the transaction's rows. Until the
// commit it has the former keys, and it refuses nulls by itself where NOT NULL was added later.
func checkTrial(t state.DraftTable) error {
	if !t.IsRedefined() {
		return nil
	}
	before, after := t.Before.Schema, t.After.Schema
	isLoosened := func(was, now state.Column) bool { return was.BecameNotNull() && !now.NotNull }
	keepsNotNull := slices.EqualFunc(before.Columns, after.Columns[:len(before.Columns)],
		func(was, now state.Column) bool { return !isLoosened(was, now) })
	if keepsNotNull && hasSameKeys(before, after) {
		return nil
	}
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction,
		"cannot insert into table \"%s\" in a transaction that changes its unique keys or drops NOT NULL", t.After.Name).
		WithHint("COMMIT between the ALTER TABLE and the INSERT.")
}

func hasSameKeys(a, b *state.Schema) bool {
	return slices.EqualFunc(a.FurtherKeys(), b.FurtherKeys(), func(x, y state.FurtherKey) bool {
		return x.Number == y.Number && x.NotValid == y.NotValid
	})
}

// noteRead tells checkLoss of the relations that a statement reads. The draft may begin only later.
func (t *Transaction) noteRead(tables []relation.Relation) {
	for _, rel := range tables {
		if t.read == nil {
			t.read = make(map[query.OID]bool)
		}
		t.read[rel.Desc().OID] = true
	}
}

// checkLoss refuses a transaction whose rows may be a copy of what it drops or renames. Other sessions go on appending
// until the commit, so the copy would lack the last rows of old here:
//
//	INSERT INTO new SELECT * FROM old; DROP TABLE old
//
// d may be nil.
func (d *draft) checkLoss() error {
	if d == nil {
		return nil
	}
	tx, tables := &d.session.tx, d.Changes().Tables()
	fills := slices.ContainsFunc(tables, func(t state.DraftTable) bool { return t.Before == nil && tx.rowsOf(t.ID()) != nil })
	for _, t := range tables {
		mayBeCopied := (fills || !tx.group.Empty()) && tx.read[StreamOID(t.ID())]
		if mayBeCopied && (t.LosesName() || t.LosesColumn()) {
			return pgerror.Newf(pgerrcode.ActiveSQLTransaction,
				"cannot drop or rename table \"%s\", or a column of it, in a transaction that may copy its rows", t.Before.Name).
				WithDetail("Other sessions can append to it until COMMIT, and the copy would lack their rows.").
				WithHint("COMMIT the rows in one transaction, and drop or rename in another.")
		}
	}
	return nil
}

// CheckCopies is checkLoss after an INSERT.
func (t *Transaction) CheckCopies() error { return t.draft.checkLoss() }
