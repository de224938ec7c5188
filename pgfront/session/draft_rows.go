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
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// newTables holds the rows and counters of the tables that a transaction has created, by provisional id. These tables
// have no sequencer yet. Each has its own group, so a transaction can insert into several new tables and one existing
// stream.
type newTables struct {
	rows     map[replication.StreamID]*Group
	counters map[replication.StreamID]state.Counted // the counters that have been drawn from or set

	// Groups are copied on write, since there may be thousands. A savepoint copies none of them. Instead, the first
	// change to a group after the savepoint saves the group's old state in undo.
	undo    []savedGroup
	isSaved map[replication.StreamID]bool // the groups saved in undo since the latest savepoint or rollback

	bytes int64 // the size of all rows so far, including rows that were rolled back
	kept  memory.Charge
}

// savedGroup is a group as it was before a change. The saved and the current group share their list of rows, which only
// grows between savepoints.
type savedGroup struct {
	group *Group
	was   Group
}

func IsNew(d *state.Desc) bool { return state.IsProvisional(d.ID) }

// GroupOf returns the group to which the transaction's rows for a stream belong. The caller may change the group. The
// group may already hold rows of a different stream.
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
	if len(t.savepoints) > 0 {
		n.save(stream)
	}
	return n.rows[stream]
}

func (n *newTables) save(id replication.StreamID) {
	if n.isSaved[id] {
		return
	}
	if n.isSaved == nil {
		n.isSaved = make(map[replication.StreamID]bool)
	}
	n.undo, n.isSaved[id] = append(n.undo, savedGroup{n.rows[id], *n.rows[id]}), true
}

// savepoint returns the value to pass to rollbackTo in order to restore the current rows.
func (n *newTables) savepoint() int {
	n.isSaved = nil
	return len(n.undo)
}

func (n *newTables) rollbackTo(savepoint int) {
	for _, saved := range slices.Backward(n.undo[savepoint:]) {
		saved.group.rollbackTo(saved.was)
	}
	n.undo, n.isSaved = slices.Delete(n.undo, savepoint, len(n.undo)), nil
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

// count charges the session for another row, and for the groups saved in undo.
func (n *newTables) count(a *memory.Account, payload []byte) error {
	const step = 32 << 10
	n.bytes += int64(len(payload) + RowOverhead)
	size := n.bytes + noteBytes*int64(len(n.undo))
	if size < n.kept.Bytes()+step {
		return nil
	}
	return n.kept.Keep(a, size)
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

// draw does for a new table what sequencer.Service.Draw does for an existing one.
func (n *newTables) draw(d *state.Desc, count int64) (before int64) {
	c := n.counter(d)
	before = c.Last
	if count > 0 && count <= math.MaxInt64-before {
		c.Last += count
		n.setCounter(d.ID, c)
	}
	return before
}

// mustFit returns an error if the transaction has altered or dropped a table since a statement that appends to the
// table was bound. d may be nil.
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

// checkStatement returns an error if a statement has made a change that the transaction cannot commit. The argument is
// the session's view of the catalog as it was before the statement.
func (d *draft) checkStatement(before *state.Snapshot) error {
	for id := range d.Changes().ChangedSince(before.Draft()) {
		t, ok := d.Changes().Table(id)
		if !ok {
			continue
		}
		was := t.Before
		if earlier, ok := before.Draft().Table(id); ok {
			was = earlier.After
		}
		if err := cmp.Or(d.fitRows(t, was), checkIndependent(t), d.checkLoss(t)); err != nil {
			return err
		}
	}
	return nil
}

// fitRows adapts the transaction's buffered rows to a statement's change of their table, or returns an error if that is
// impossible. The second argument describes the table as it was before the statement.
func (d *draft) fitRows(t state.DraftTable, was *state.Desc) error {
	tx := &d.session.tx
	switch {
	case tx.rowsOf(t.ID()) == nil, was == t.After:
	case t.After == nil:
		return errBehindRows("drop", t.Before.Name).WithHint("Leave the INSERT out, or COMMIT first.")
	case t.Before == nil: // a new table: the statement has already checked the rows
		g := tx.GroupOf(t.ID())
		g.shared, g.keyed = new(*g.shared), nil
		g.shared.desc.Schema, g.planned = t.After.Schema, sequencer.PlannedAt(tx.statementTime, t.After.Schema)
	case t.After.Schema == nil:
	case len(t.After.Schema.Checks) > len(was.Schema.Checks), !hasSameKeys(was.Schema, t.After.Schema),
		len(commit.Unproven(was.Schema, t.After.Schema).NotNull) > 0:
		return errBehindRows("add a constraint to, or drop a key of,", t.After.Name).
			WithHint("Change the constraints before the first row, or after COMMIT.")
	default:
		return checkTrial(t)
	}
	return nil
}

func errBehindRows(verb, table string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot %s table \"%s\" in a transaction that has inserted into it", verb, table)
}

// checkTrial returns an error if the sequencer of an existing table cannot check the transaction's rows correctly.
// Until the commit, the sequencer knows only the table's old definition. It would enforce the old keys, and would
// refuse nulls in a column whose NOT NULL the transaction has dropped, if an earlier ALTER had added that NOT NULL.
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

// checkNulls is checkTrial for one row. If the transaction has dropped a CHECK (c IS NOT NULL), the sequencer still
// enforces that check until the commit. It would answer 40001 for a row with a null, however often the client repeated
// the transaction. d may be nil.
func (d *draft) checkNulls(g *Group, payload []byte) error {
	if d == nil || g.shared == nil {
		return nil
	}
	t, _ := d.Changes().Table(g.desc().ID)
	if t.Before == nil || t.Before.Schema == nil || !sequencer.HasRefusedNull(t.Before.Schema, [][]byte{payload}) {
		return nil
	}
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction,
		"cannot insert a null into table \"%s\" in the transaction that drops the check against it", g.desc().Name).
		WithHint("COMMIT between the ALTER TABLE and the INSERT.")
}

func hasSameKeys(a, b *state.Schema) bool {
	return slices.EqualFunc(a.FurtherKeys(), b.FurtherKeys(), func(x, y state.FurtherKey) bool {
		return x.Number == y.Number && x.NotValid == y.NotValid
	})
}

// noteRead records that a statement reads a relation, for checkLoss. It does so even without a draft, because a draft
// may begin later.
func (s *Session) noteRead(relation query.OID) {
	desc, isStream := s.Catalog().StreamByOID(uint32(relation))
	if !isStream || IsNew(&desc) {
		return
	}
	if s.tx.read == nil {
		s.tx.read = make(map[replication.StreamID]bool)
	}
	s.tx.read[desc.ID] = true
}

// checkLoss refuses a transaction whose rows may be a copy of a table that it drops or renames. Other sessions go on
// appending until the commit, so in this example the copy would lack the last rows of the table "old":
//
//	INSERT INTO new SELECT * FROM old; DROP TABLE old
func (d *draft) checkLoss(t state.DraftTable) error {
	if loses := t.LosesName() || t.LosesColumn(); !loses || !d.session.tx.read[t.ID()] || !d.hasRows() {
		return nil
	}
	return pgerror.Newf(pgerrcode.ActiveSQLTransaction,
		"cannot drop or rename table \"%s\", or a column of it, in a transaction that may copy its rows", t.Before.Name).
		WithDetail("Other sessions can append to it until COMMIT, and the copy would lack their rows.").
		WithHint("Stop the table's writers. Then COMMIT the rows in one transaction, and drop or rename in another.")
}

// hasRows reports whether the transaction's commit would append anything.
func (d *draft) hasRows() bool {
	for id, g := range d.tables.rows {
		if _, exists := d.Changes().Table(id); exists && !g.Empty() {
			return true
		}
	}
	return !d.session.tx.group.Empty()
}

// CheckCopies runs checkLoss for every table that the transaction has read. Call it after adding rows.
func (t *Transaction) CheckCopies() error {
	if t.draft == nil {
		return nil
	}
	for id := range t.read {
		table, _ := t.draft.Changes().Table(id)
		if err := t.draft.checkLoss(table); err != nil {
			return err
		}
	}
	return nil
}
