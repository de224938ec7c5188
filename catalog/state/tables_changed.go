package state

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// TablesChanged is the net effect of a transaction on tables and rights. The fold applies all of it, or nothing. It
// needs Version13.
//
// A list of the statements' own changes would not work. Those changes refer to new tables by provisional ids. Each of
// them also has the checksum of the columns before it, and that checksum covers timestamps that are known only when
// the entry is appended.
type TablesChanged struct {
	Tables []TableChange
	Rights *RightsChanged // nil if rights are unchanged. Its Streams lists only existing streams
	Commit CommitID       // as in StreamDropped
}

// TableChange is the effect of a transaction on one table.
type TableChange struct {
	Created *StreamCreated // nil for an existing table
	Counted Counted        // only for a new table
	Access  *rights.Access // only for a new table; nil means the default access for its owner
	// The next two fields need Version14.
	Nameless    replication.StreamID // the prepared table to which Created gives a name; 0 creates an empty table
	BeyondQuota bool                 // a superuser has assigned the owner, so the owner's max_streams does not apply

	// ID is the id of an existing table. In a Draft's view, a new table has its provisional id here.
	ID      replication.StreamID
	From    uint64 // the table's tableSum when the transaction first changed it
	Dropped bool
	Cascade bool    // as in StreamDropped
	Name    string  // the new name of an existing table, or the last name of a dropped one
	Schema  *Schema // nil if the schema is unchanged

	Indexes Indexes // all indexes that the table has afterwards
}

// Keeps reports whether the table exists both before and afterwards.
func (t *TableChange) Keeps() bool { return t.Created == nil && !t.Dropped }

// ConflictError means that a transaction's changes no longer fit the catalog.
type ConflictError struct {
	Table string // "" if the conflict is about roles or rights
}

func (e *ConflictError) Error() string {
	if e.Table == "" {
		return "another transaction has changed roles or rights"
	}
	return fmt.Sprintf("another transaction has changed relation %q, or taken one of its names", e.Table)
}

// tableSum returns a checksum of everything that a statement may have relied on when it changed a table. That
// includes the rows that the statement has validated, so a recovery of the table changes the sum. Entries contain the
// sum, so it must be the same on all nodes and in all releases.
func (d *Desc) tableSum() uint64 {
	h := fnv.New64a()
	h.Write(encode(Version13, func(c *coder) {
		defined := StreamCreated{Name: d.Name, Schema: d.SchemaWithoutTrial(), Options: Options{}.with(d.Options)}
		defined.format(c)
		c.indexes(&d.Indexes)
		uvarint(c, &d.Config.Recovered)
	}))
	return h.Sum64()
}

// applyTables applies a TablesChanged. Names may pass from one table to another, so all tables first release their
// names. After an error, f is partly changed and must be discarded.
func (f *Fold) applyTables(e *replication.Entry, c *TablesChanged) Outcome {
	if err := f.now.checkUnchanged(c); err != nil {
		return Outcome{Err: err}
	}
	all := Outcome{Tables: make([]Outcome, len(c.Tables))}
	for i, t := range c.Tables {
		if t.Dropped {
			all.Tables[i] = f.drop(e, &StreamDropped{ID: t.ID, Cascade: t.Cascade})
		}
	}
	if c.Rights != nil {
		if err := f.setRights(e, c.Rights); err != nil {
			return Outcome{Err: err}
		}
	}
	former := make([]Desc, len(c.Tables))
	for i, t := range c.Tables {
		if t.Keeps() {
			former[i] = f.releaseNames(e, t.ID, t.Name)
		}
	}
	for i := range c.Tables {
		if t := &c.Tables[i]; t.Keeps() {
			all.Tables[i] = f.alterTable(e, former[i], *t)
		}
		if err := all.Tables[i].Err; err != nil {
			return Outcome{Err: err}
		}
	}
	for i := range c.Tables { // create tables last, when the counters of renamed tables have released their names
		if t := &c.Tables[i]; t.Created != nil {
			all.Tables[i] = f.createTable(e, t, c.Commit)
		}
		if err := all.Tables[i].Err; err != nil {
			return Outcome{Err: err}
		}
		all.Pending = append(all.Pending, all.Tables[i].Pending...)
	}
	if c.Rights != nil && f.inUse(c.Rights.Dropped) {
		return Outcome{Err: &ConflictError{}}
	}
	for i, d := range former {
		// The drop of a table has passed the names of its keys on to other tables already. But alterTable may have
		// undone that, since it sets the indexes that the transaction saw. So pass the names on again.
		if c.Tables[i].Dropped && f.now.cluster >= Version14 {
			d = all.Tables[i].Desc
		}
		f.passKeyNames(d.Indexes)
	}
	return all
}

// checkUnchanged returns an error if the rights or a table that c changes have been changed since the transaction saw
// them.
func (s *Snapshot) checkUnchanged(c *TablesChanged) error {
	if c.Rights != nil && c.Rights.From != s.rights.Version {
		return &ConflictError{}
	}
	for _, t := range c.Tables {
		if t.Created != nil {
			continue
		}
		if d, exists := s.byID.Get(t.ID); !exists || d.tableSum() != t.From {
			return &ConflictError{Table: t.Name}
		}
	}
	return nil
}

// releaseNames removes a table and its indexes from the maps of names, until alterTable puts them back. It returns
// the table's old description.
func (f *Fold) releaseNames(e *replication.Entry, id replication.StreamID, next string) Desc {
	d, _ := f.now.StreamByID(id)
	if next != d.Name {
		f.noteName(e, &d, next)
		f.reserveName(&d)
	}
	f.unlistIndexes(id)
	f.now.byName.Delete(d.Name)
	bare := d
	bare.Indexes = nil // otherwise the next put would remove names that another table has taken by then
	f.now.byID.Set(id, &bare)
	return d
}

func (f *Fold) alterTable(e *replication.Entry, d Desc, t TableChange) Outcome {
	if f.now.draft != nil { // a transaction sees no trial rules in the tables that it changes
		d.Schema = d.SchemaWithoutTrial()
	} else {
		t = d.withDroppedTrial(t)
	}
	d.Mark = Mark{}
	if f.now.isTaken(&d, &Desc{Name: t.Name, Indexes: t.Indexes}) {
		return Outcome{Err: &ConflictError{Table: t.Name}}
	}
	var marks []PendingChange
	if former := d.Ref(); t.Name != d.Name {
		d.rename(e, t.Name)
		if err := f.now.checkReserved("alter", d.Ref(), d.ID); err != nil {
			return Outcome{Err: err}
		}
		marks = f.markPending(&d, former)
	}
	d.Indexes = t.Indexes
	var out Outcome
	switch {
	case t.Schema == nil:
		out = f.setIndexes(d, t.Indexes)
	case !t.Schema.Extends(d.Schema):
		out.Err = errUnreadable()
	default:
		out = f.setColumns(e, &d, f.dated(e, t.Schema, d.Schema))
	}
	out.Pending = append(out.Pending, marks...)
	return out
}

func (f *Fold) createTable(e *replication.Entry, t *TableChange, commit CommitID) Outcome {
	created := *t.Created
	created.Schema = f.dated(e, created.Schema, created.Schema)
	if f.now.isTaken(new(Desc), &Desc{Name: created.Name, Schema: created.Schema, Indexes: t.Indexes}) {
		return Outcome{Err: &ConflictError{Table: created.Name}}
	}
	refusal := f.now.checkNew("create", &created).Err
	if t.BeyondQuota && api.KindOf(refusal) == api.KindQuota {
		refusal = nil
	}
	if err := cmp.Or(refusal, f.now.checkArchived(created.Options, nil)); err != nil {
		return Outcome{Err: err}
	}
	var out Outcome
	switch config := (replication.Configuration{Number: 1, Members: created.Members}); {
	case f.now.draft != nil:
		out = f.add(e, &created, t.ID, config)
	case t.Nameless != 0:
		out = f.giveName(e, &created, t.Nameless, commit)
	default:
		out = f.add(e, &created, f.nextID(), config)
	}
	if out.Err != nil {
		return out
	}
	d := out.Desc
	d.Counted, d.Access = t.Counted, *cmp.Or(t.Access, &d.Access)
	return f.setIndexes(d, t.Indexes)
}

// Fold.dated calls Schema.dated with the time of an entry. In the view of a Draft it does nothing, so the view keeps
// the timestamps that its statements have seen.
func (f *Fold) dated(e *replication.Entry, to, old *Schema) *Schema {
	if f.now.draft != nil || to == nil {
		return to
	}
	return to.dated(old, e.AppendedAt)
}

// isTaken reports whether one of the names that a table is going to have is in use. The arguments are as for
// checkNames.
func (s *Snapshot) isTaken(before, after *Desc) bool {
	isIndex := func(x Index) bool { return has(s.indexNames, x.Name) }
	return has(s.byName, after.Name) || slices.ContainsFunc(after.Indexes, isIndex) || s.checkNames("change", before, after) != nil
}

func (ch *TablesChanged) format(c *coder) {
	repeated(c, &ch.Tables, 4, c.tableChange)
	optional(c, &ch.Rights, func(r *RightsChanged) { r.format(c) })
	c.commit(&ch.Commit)
}

func (c *coder) tableChange(t *TableChange) {
	optional(c, &t.Created, func(created *StreamCreated) { created.format(c) })
	if t.Created != nil {
		c.counted(&t.Counted)
		optional(c, &t.Access, c.access)
		if c.as >= Version14 {
			uvarint(c, &t.Nameless)
			c.bool(&t.BeyondQuota)
		}
	} else {
		uvarint(c, &t.ID)
		fixed64(c, &t.From)
		c.bool(&t.Dropped)
		c.bool(&t.Cascade)
		c.string(&t.Name)
		c.schema(&t.Schema)
	}
	c.indexes(&t.Indexes)
}
