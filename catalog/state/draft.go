package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/replication"
)

// Draft records what an open transaction has done to tables and rights. It is immutable, and a nil Draft has no
// changes.
//
//	Snapshot ── Try(change) ──▶ view ── Try(change) ──▶ view ── Draft() ──▶ Draft ── Entry() ──▶ TablesChanged
//	                                                      ▲                   │
//	                                                      └─ On(newer Snapshot)
//
// A view is a Snapshot that only its transaction sees. Try applies an ordinary change to a view, with the fold's own
// rules, and returns a new view with a new Draft. So a statement in a transaction is checked exactly like one
// outside, and a savepoint is just a pointer to an earlier view.
//
// A Draft keeps the net effect of the statements, not a list of them: for each table, the description before the
// transaction and the description now. A table that is created, altered and renamed is committed as one creation. A
// table that is created and dropped leaves nothing. The net effect is what On reapplies when the catalog moves on,
// and what Entry turns into the single entry that commits the transaction.
type Draft struct {
	tables draftTables
	rights *draftRights // nil if no statement has changed rights

	lastNew replication.StreamID // the last provisional id that was assigned
	changes int                  // the number of changes that Try has applied
	bytes   int                  // the encoded size of those changes
}

// DraftTable is a table that a Draft changes.
type DraftTable struct {
	Before *Desc // nil if the table is new
	After  *Desc // nil if the table is dropped
	// Cascade says that the table was dropped with CASCADE.
	Cascade bool

	by         rights.OID     // the role that ran the last statement on the table
	created    *StreamCreated // nil unless the table is new
	entryBytes int            // its share of Draft.EntryBytes
}

// ID returns the table's id, which is provisional if the table is new.
func (t DraftTable) ID() replication.StreamID { return t.latest().ID }

func (t DraftTable) latest() *Desc {
	if t.After == nil {
		return t.Before
	}
	return t.After
}

// LosesName reports whether an existing table is dropped or renamed.
func (t DraftTable) LosesName() bool {
	return t.Before != nil && (t.After == nil || t.After.Name != t.Before.Name)
}

// LosesColumn reports whether a column that existed before is dropped or renamed.
func (t DraftTable) LosesColumn() bool {
	if !t.IsRedefined() {
		return false
	}
	isKept := func(before, after Column) bool { return before.Name == after.Name && before.Dropped == after.Dropped }
	before := t.Before.Schema.Columns
	return !slices.EqualFunc(before, t.After.Schema.Columns[:len(before)], isKept)
}

// IsRedefined reports whether an existing table gets other columns, keys or checks.
func (t DraftTable) IsRedefined() bool {
	return t.Before != nil && t.After != nil && !t.After.Schema.Equal(t.Before.Schema)
}

type draftRights struct {
	before *rights.State
	change rights.Change // without Streams
	// streams has the new access of streams that existed before the transaction.
	streams      sortedMap[replication.StreamID, draftAccess]
	withinQuotas bool
}

type draftAccess struct {
	access rights.Access
	name   string // the name by which the statement found the stream
}

// A table that a draft creates has a provisional id until the commit gives it a real one. Provisional ids count down
// from endProvisional. Real ids never get near them, and their OIDs are the last ones that real streams would get.
const (
	firstProvisional = OIDPeriod << 24
	endProvisional   = firstProvisional + OIDPeriod
)

// IsProvisional reports whether an id belongs to a table that exists only in a Draft.
func IsProvisional(id replication.StreamID) bool {
	return id >= firstProvisional && id < endProvisional
}

// Draft returns the uncommitted changes that a view contains. It returns nil if s is not a view.
func (s *Snapshot) Draft() *Draft { return s.draft }

// Edition identifies the content of a snapshot. Version is not enough for that. A view has the same version as the
// snapshot that it is based on, and a recovery of the catalog gives the versions of lost changes to new ones.
type Edition struct {
	version   replication.EntryID
	recovered replication.ConfigNumber // with survivor, the last recovery: see SameRecovery
	survivor  replication.NodeID
	draft     *Draft
}

// Edition returns a value that is equal for two snapshots only if they have the same content.
func (s *Snapshot) Edition() Edition {
	e := Edition{version: s.version, recovered: s.system.Recovered, draft: s.draft}
	if len(s.recovery.Survivors) > 0 {
		e.survivor = s.recovery.Survivors[0]
	}
	return e
}

// Base returns the edition of the snapshot that a view is based on. It returns e if that is not a view's.
func (e Edition) Base() Edition {
	e.draft = nil
	return e
}

// Bytes estimates the memory that the draft takes, together with all earlier drafts of its transaction, which
// savepoints may keep alive.
func (d *Draft) Bytes() int64 {
	const changeBytes, expansion = 4 << 10, 4
	if d == nil {
		return 0
	}
	return int64(changeBytes*d.changes + expansion*d.bytes)
}

// HasCreated reports whether id is a provisional id that the draft has assigned. The table may have been dropped
// since.
func (d *Draft) HasCreated(id replication.StreamID) bool { return d != nil && id >= d.lastNew }

// ChangesRights reports whether a statement has changed roles or privileges.
func (d *Draft) ChangesRights() bool { return d != nil && d.rights != nil }

// IsEmpty reports whether there is nothing to commit.
func (d *Draft) IsEmpty() bool { return len(d.Tables()) == 0 && !d.ChangesRights() }

// fork returns a fold that starts from s, and whose snapshots are views of the draft d.
func (s *Snapshot) fork(d *Draft) *Fold {
	f := &Fold{now: s.copied(true)}
	f.now.draft, f.now.base = d, cmp.Or(s.base, s)
	return f
}

// Try applies a change on behalf of the given role, and returns the resulting view. It returns s itself if the change
// fails or has no effect.
func (s *Snapshot) Try(ch Change, by rights.OID) (*Snapshot, Outcome) {
	d := &Draft{lastNew: endProvisional}
	if s.draft != nil {
		*d = *s.draft
	}
	d.changes++
	d.bytes += len(EncodeChange(s.cluster, 0, ch))
	f, e := s.fork(d), &replication.Entry{ID: s.version}
	// Date the change with the schema's old timestamp. A row records Schema.ChangedAt to tell which changes it was made
	// with. With a later timestamp, the transaction's rows would seem to know changes of other sessions that they have missed.
	switch ch := ch.(type) {
	case *ColumnsRedefined:
		e.AppendedAt = s.changedAt(ch.ID)
	case *ColumnsAltered:
		e.AppendedAt = s.changedAt(ch.ID)
	}
	out := f.changeUnlessMarked(e, ch)
	if out.Err = cmp.Or(out.Err, f.now.checkNewCounters(&out.Desc)); out.Err != nil {
		return s, out
	}
	if changed, ok := ch.(*RightsChanged); ok {
		d.noteRights(s, &f.now, changed)
	} else if !d.noteTable(s, &f.now, DraftTable{by: by}, ch, out.Desc.ID) {
		return s, out
	}
	return &f.now, out
}

// changedAt returns Schema.ChangedAt for a stream, or 0 if the stream does not exist or has no columns.
func (s *Snapshot) changedAt(id replication.StreamID) int64 {
	if d, exists := s.byID.Get(id); exists && d.Schema != nil {
		return d.Schema.ChangedAt()
	}
	return 0
}

// newProvisional returns the id for a table that a view creates.
func (s *Snapshot) newProvisional() replication.StreamID {
	d := s.draft
	d.lastNew--
	for s.bySlot.Len() < oidSlots && has(s.bySlot, oidSlot(d.lastNew)) {
		d.lastNew--
	}
	return d.lastNew
}

// noteTable records the effect of a change on a table, and reports whether the table has actually changed.
func (d *Draft) noteTable(before, after *Snapshot, t DraftTable, ch Change, id replication.StreamID) bool {
	t.Before, _ = before.byID.Get(id)
	t.After, _ = after.byID.Get(id)
	if t.Before != nil && t.After != nil && t.Before.tableSum() == t.After.tableSum() && t.Before.Counted == t.After.Counted {
		return false
	}
	switch ch := ch.(type) {
	case *StreamCreated:
		t.created = ch
	case *StreamDropped:
		t.Cascade = ch.Cascade
	}
	if earlier, ok := d.Table(id); ok {
		t.Before, t.created = earlier.Before, earlier.created
	} else { // use the base: in the view, dropping another table may have renamed this one's indexes
		t.Before, _ = after.base.byID.Get(id)
	}
	d.tables.set(id, t)
	return true
}

func (d *Draft) noteRights(before, after *Snapshot, ch *RightsChanged) {
	r := draftRights{before: before.rights}
	if d.rights != nil {
		r = *d.rights
	} else {
		// From now on the entry states the access of each new table. The access that a table had at its CREATE may name a role
		// that another transaction has dropped since.
		for _, t := range d.Tables() {
			d.noteAccess(after, t.ID())
		}
	}
	r.change, r.withinQuotas = after.rights.Since(r.before), r.withinQuotas || ch.WithinQuotas
	r.streams = copyOrNewMap(r.streams)
	for _, changed := range ch.Streams {
		for _, id := range changed.Streams {
			if stream, exists := before.byID.Get(id); exists && !IsProvisional(id) {
				r.streams.Set(id, draftAccess{changed.Access, stream.Name})
			}
			d.noteAccess(after, id)
		}
	}
	d.rights = &r
}

// noteAccess copies a new table's access from a view into the draft. It ignores tables that existed before the
// transaction.
func (d *Draft) noteAccess(view *Snapshot, id replication.StreamID) {
	if t, ok := d.Table(id); ok && t.Before == nil {
		t.After, _ = view.byID.Get(id)
		d.tables.set(id, t)
	}
}

// MeansSame reports whether it is safe to run the draft's statements again on base. The names in those statements must
// still refer to the streams that they changed the first time. It returns false for a draft that drops or renames a
// table, a column or a role, because that name may now belong to an object that the client has never seen.
func (d *Draft) MeansSame(base *Snapshot) bool {
	hasName := func(id replication.StreamID, name string) bool {
		now, exists := base.byID.Get(id)
		return exists && now.Name == name
	}
	for _, t := range d.Tables() {
		if t.LosesName() || t.LosesColumn() || (t.Before != nil && !hasName(t.ID(), t.Before.Name)) {
			return false
		}
	}
	if !d.ChangesRights() {
		return true
	}
	for id, stream := range d.rights.streams.Scan {
		if !hasName(id, stream.name) {
			return false
		}
	}
	isRenamed := func(r rights.Role) bool {
		was, existed := d.rights.before.ByOID(r.OID)
		return existed && was.Name != r.Name
	}
	return len(d.rights.change.Dropped) == 0 && !slices.ContainsFunc(d.rights.change.Roles, isRenamed)
}

// On applies the draft to a snapshot of the catalog, and returns the resulting view. It returns an error if the draft
// conflicts with that snapshot.
func (d *Draft) On(base *Snapshot) (*Snapshot, error) {
	if d == nil {
		return base, nil
	}
	if err := d.checkOwners(base); err != nil {
		return nil, err
	}
	f := base.fork(d)
	if out := f.applyTables(&replication.Entry{ID: base.version}, d.netEffect()); out.Err != nil {
		return nil, out.Err
	}
	return &f.now, nil
}

// checkOwners returns an error if a role has lost the privilege that its statement needed. A draft that changes
// rights needs no such check, because any other change of rights makes that draft conflict anyway.
func (d *Draft) checkOwners(base *Snapshot) error {
	if d.rights != nil {
		return nil
	}
	for _, t := range d.Tables() {
		a, exists := base.rights.Actor(t.by)
		now, _ := base.StreamByID(t.ID())
		switch {
		case !exists, t.Before == nil && !a.MaySchema(rights.Create):
			return &ConflictError{}
		case now.ID != 0 && !(a.Owns(&now.Access) && a.MaySchema(rights.Usage)):
			return &ConflictError{}
		}
	}
	return nil
}

// CheckUser returns an error if a signed-in user is no longer a member of a role on whose behalf the draft has
// changed a table. As in checkOwners, a draft that changes rights needs no such check.
func (d *Draft) CheckUser(base *Snapshot, user rights.OID) error {
	if d.ChangesRights() {
		return nil
	}
	member, exists := base.rights.Actor(user)
	for _, t := range d.Tables() {
		if !exists || (t.by != user && !member.Is(t.by)) {
			return &ConflictError{}
		}
	}
	return nil
}

// netEffect returns all changes of the draft as one TablesChanged, which still has the view's provisional ids and
// timestamps.
func (d *Draft) netEffect() *TablesChanged {
	all := new(TablesChanged)
	for _, t := range d.Tables() {
		all.Tables = append(all.Tables, t.change(d.rights))
	}
	if r := d.rights; r != nil {
		access := make(map[replication.StreamID]rights.Access)
		for id, stream := range r.streams.Scan {
			access[id] = stream.access
		}
		all.Rights = &RightsChanged{From: r.before.Version, Change: r.change, WithinQuotas: r.withinQuotas}
		all.Rights.Streams = rights.GroupByAccess(access)
	}
	return all
}

// change returns the part of netEffect that concerns one table. r is nil if the draft changes no rights.
func (t DraftTable) change(r *draftRights) TableChange {
	c := TableChange{ID: t.ID(), Name: t.latest().Name, Dropped: t.After == nil, Cascade: t.Cascade}
	if t.After != nil {
		c.Indexes = t.After.Indexes
	}
	if t.Before != nil {
		c.From = t.Before.tableSum()
	} else {
		c.Created, c.Counted = new(*t.created), Counted{Last: t.After.Counted.Last, Announced: t.After.Counted.Announced}
		c.Created.Name, c.Created.Schema, c.Created.Owner = t.After.Name, t.After.Schema, t.After.Access.Owner
	}
	if t.Before == nil && r != nil {
		c.Access = &t.After.Access
		c.BeyondQuota = t.After.Access.Owner != t.created.owner() && !r.withinQuotas
	}
	if t.IsRedefined() {
		c.Schema = t.After.Schema
	}
	return c
}

// Creation returns the element of CommitPrepared.Tables that creates this new table without a name.
func (t DraftTable) Creation() StreamCreated {
	created := *t.created
	created.Name, created.Schema = "", t.After.Schema.undated(new(Schema))
	return created
}

// Entry returns the change that commits the draft, which must not be empty. The parameter commit is 0 unless the
// commit was prepared. The parameter nameless maps the provisional id of each prepared table to its real id.
func (d *Draft) Entry(commit CommitID, nameless map[replication.StreamID]replication.StreamID) *TablesChanged {
	all := d.netEffect()
	all.Commit = commit
	for i, t := range d.Tables() {
		c := &all.Tables[i]
		c.Nameless = nameless[t.ID()]
		if c.Created != nil && c.Created.Schema != nil {
			c.Created.Schema = c.Created.Schema.undated(new(Schema))
		} else if c.Schema != nil {
			c.Schema = c.Schema.undated(t.Before.Schema)
		}
	}
	return all
}

// undated returns a copy of s in which the changes since old have no timestamps. It is the inverse of dated.
func (s *Schema) undated(old *Schema) *Schema {
	s = s.clone()
	for i := range s.Columns {
		c, known := &s.Columns[i], 0
		if i < len(old.Columns) {
			known = len(old.Columns[i].Former)
		}
		c.Former = slices.Clone(c.Former)
		for n := known; n < len(c.Former); n++ {
			c.Former[n].Until = time.Time{}
		}
	}
	for i := range s.Checks {
		if c := &s.Checks[i]; i >= len(old.Checks) {
			c.Since, c.Until = 0, 0
		} else {
			c.Until = old.Checks[i].Until
		}
	}
	for i := range s.Keys {
		if k := &s.Keys[i]; i >= len(old.Keys) {
			k.Since, k.Until = 0, 0
		} else {
			k.Until = old.Keys[i].Until
		}
	}
	return s
}
