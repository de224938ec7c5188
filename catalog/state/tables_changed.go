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

// TablesChanged is the net effect of a transaction on tables and rights. The fold applies all of it, or nothing. It needs
// Version13.
//
// A list of the statements' own changes would not do. They name new tables by provisional ids, and each has the checksum
// of the columns before it, which covers dates that only the entry can give.
type TablesChanged struct {
	Tables []TableChange
	Rights *RightsChanged // nil keeps them. Its Streams are existing ones
	Commit CommitID       // as in StreamDropped
}

// TableChange is what becomes of one table.
type TableChange struct {
	Created *StreamCreated // nil for an existing table
	Counted Counted        // of a new table
	Access  *rights.Access // of a new table; nil is its owner's default
	// These need Version14.
	Nameless    replication.StreamID // the table that Created gives a name; 0 makes an empty one
	BeyondQuota bool                 // a superuser has given the new table to its owner, whose max_streams does not count

	ID      replication.StreamID // of an existing table. In the view of a Draft, a new one has its provisional id here
	From    uint64               // the tableSum that the transaction has found
	Dropped bool
	Cascade bool    // as in StreamDropped
	Name    string  // the one that an existing table has afterwards, or had last
	Schema  *Schema // nil keeps it

	Indexes Indexes // all that it has afterwards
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

// tableSum identifies all that a statement may have relied on when it changed a table. That includes the rows which it has
// tested, so a recovery counts as a change. Entries contain the sum, so it must not depend on a node or its release.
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

// applyTables leaves f useless after an error. Names may pass from one table to another, so all tables first give theirs up.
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
	for i := range c.Tables { // only now have the counters of renamed tables given up their names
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
		if c.Tables[i].Dropped && f.now.cluster >= Version14 { // alterTable may have taken back a name that the drop had passed on
			d = all.Tables[i].Desc
		}
		f.passKeyNames(d.Indexes)
	}
	return all
}

// checkUnchanged returns an error if something that c changes is no longer as its transaction has found it.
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

// releaseNames takes a table and its indexes off the lists of names, until alterTable. It returns the table as it was.
func (f *Fold) releaseNames(e *replication.Entry, id replication.StreamID, next string) Desc {
	d, _ := f.now.StreamByID(id)
	if next != d.Name {
		f.noteName(e, &d, next)
		f.reserveName(&d)
	}
	f.unlistIndexes(id)
	f.now.byName.Delete(d.Name)
	bare := d
	bare.Indexes = nil // or the next put would unlist names that another table has taken by then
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

// dated is Schema.dated for the time of an entry. The view of a Draft keeps the dates that its statements have seen.
func (f *Fold) dated(e *replication.Entry, to, old *Schema) *Schema {
	if f.now.draft != nil || to == nil {
		return to
	}
	return to.dated(old, e.AppendedAt)
}

// isTaken reports whether one of the names that a table is going to have is in use. before is as for checkNames.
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
