package state

import (
	"cmp"
	"slices"
)

// A commit may publish a new key or check only if no row violates it, and writers go on while the rows are tested. So
// the table first gets trial rules: temporary copies of the new keys and checks, which refuse the same rows. Trial
// rules are ordinary NotValid rules at the end of the Schema, because writers evaluate the checks that they find
// there. But they get no Index, and lists of a table's rules leave them out.
//
// However the commit ends, its trial rules stay in the Schema as dropped ones, so every Schema extends the one
// before:
//
//	before      old rules
//	prepared    old rules | trial rules
//	abandoned   old rules | dropped
//	published   old rules | dropped | new rules

// HasTrial reports whether d has trial rules.
func (d *Desc) HasTrial() bool {
	return d.Mark.IsSet() && d.Schema != nil && (len(d.Schema.Checks) > d.Mark.Checks || len(d.Schema.Keys) > d.Mark.Keys)
}

// IsTrialKey reports whether the further key with the given number is a trial rule, in a table with this mark.
func (m Mark) IsTrialKey(number int) bool { return m.IsSet() && number > m.Keys }

// SchemaWithoutTrial returns the schema that d had before it was marked.
func (d *Desc) SchemaWithoutTrial() *Schema {
	if !d.HasTrial() {
		return d.Schema
	}
	s := *d.Schema
	s.Checks, s.Keys = slices.Clip(s.Checks[:d.Mark.Checks]), slices.Clip(s.Keys[:d.Mark.Keys])
	return &s
}

// addTrial adds the trial rules of a Marking to a marked table. now is in µs since 1970.
func (d *Desc) addTrial(m Marking, now int64) error {
	if len(m.Checks)+len(m.Keys) == 0 {
		return nil
	}
	if d.Schema == nil {
		return columnError(ColumnsNone, "")
	}
	s, since := d.Schema.clone(), max(now, d.Schema.ChangedAt()+1)
	for _, c := range m.Checks {
		c.NotValid, c.Since = true, cmp.Or(c.Since, since)
		s.Checks = append(s.Checks, c)
	}
	for _, k := range m.Keys {
		k.NotValid, k.Since = true, since
		s.Keys = append(s.Keys, k)
	}
	d.Schema = s
	return d.schemaAfterAbandon().Check() // trial keys do not count towards FurtherKeysMax
}

// droppedTrial returns the trial rules of d, marked as dropped. Each ends at the time at which it began, so a restore
// to a time during the commit does not bring it back.
func (d *Desc) droppedTrial() ([]Check, []UniqueKey) {
	s := d.Schema
	checks, keys := slices.Clone(s.Checks[d.Mark.Checks:]), slices.Clone(s.Keys[d.Mark.Keys:])
	for i := range checks {
		checks[i].Dropped, checks[i].Until = true, checks[i].Since
	}
	for i := range keys {
		keys[i].Dropped, keys[i].Building, keys[i].Until = true, false, keys[i].Since
	}
	return checks, keys
}

// schemaAfterAbandon returns the schema that d would have if its commit were abandoned. Backups and the archive store
// this schema for a table with trial rules.
func (d *Desc) schemaAfterAbandon() *Schema {
	if !d.HasTrial() {
		return d.Schema
	}
	s := d.SchemaWithoutTrial()
	checks, keys := d.droppedTrial()
	for i := range checks {
		checks[i].Fenced = false
	}
	s.Checks, s.Keys = append(s.Checks, checks...), append(s.Keys, keys...)
	return s
}

// withDroppedTrial adapts a change t, which was computed from d's schema without trial rules. It inserts the trial
// rules, as dropped ones, before the new rules of t.
//
// The dropped trial checks stay Fenced, so the sequencer goes on refusing the rows that were made without them. Fencing
// the new checks instead would refuse too much: a row in flight that has passed a trial check was still made without
// the new check.
func (d *Desc) withDroppedTrial(t TableChange) TableChange {
	if !d.HasTrial() {
		return t
	}
	before := d.SchemaWithoutTrial()
	t.Schema = cmp.Or(t.Schema, before).clone()
	if !t.Schema.Extends(before) {
		return t // alterTable will refuse the change
	}
	checks, keys := d.droppedTrial()
	t.Schema.Checks = slices.Insert(t.Schema.Checks, len(before.Checks), checks...)
	t.Schema.Keys = slices.Insert(t.Schema.Keys, len(before.Keys), keys...)
	t.Indexes = slices.Clone(t.Indexes)
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Key > len(before.Keys) {
			x.Key += len(keys)
		}
	}
	return t
}

// CheckTrial returns an error if the table would exceed a limit once the commit is published. The dropped trial rules
// then count beside the real ones. Finding that out only at the end would leave the trial rules behind for nothing.
func (t DraftTable) CheckTrial(checks []Check, keys []UniqueKey) error {
	d := *t.Before
	d.setMark(1, false)
	if err := d.addTrial(Marking{Checks: checks, Keys: keys}, 0); err != nil {
		return d.Ref().Named(err)
	}
	return d.Ref().Named(d.withDroppedTrial(TableChange{Schema: t.After.Schema}).Schema.Check())
}

// TrialEnforced makes sequencers enforce the trial rules of a commit: its trial checks become Fenced, and its trial
// keys stop Building.
type TrialEnforced struct{ Commit CommitID }

func (ch *TrialEnforced) format(c *coder) { fixed64(c, &ch.Commit) }

func (f *Fold) enforceTrial(c *TrialEnforced) (out Outcome) {
	i := f.now.preparationIndex(c.Commit)
	if i < 0 {
		return Outcome{Err: Abandoned()}
	}
	for _, d := range f.now.markedBy(f.now.preparations[i]) {
		if !d.HasTrial() {
			continue
		}
		s := d.Schema.clone()
		for n := d.Mark.Checks; n < len(s.Checks); n++ {
			s.Checks[n].Fenced = true
		}
		for n := d.Mark.Keys; n < len(s.Keys); n++ {
			s.Keys[n].Building = false
		}
		d.Schema = s
		out.Pending = append(out.Pending, f.markPending(&d)...)
		f.put(&d)
	}
	return out
}
