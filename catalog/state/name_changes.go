package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// NameChange records a RENAME, a DROP or an ADD COLUMN. The catalog remembers the most recent ones, so that a restore
// can tell which names and columns the streams had at a time between two backups.
type NameChange struct {
	At      time.Time
	ID      replication.StreamID
	Created time.Time // when the stream was created
	From    string    // "" if the column was added
	To      string    `json:",omitempty"` // "" if the stream was dropped
	Column  int       `json:",omitempty"` // the position of the column, from 1; 0 if the change is of the stream's name
}

// nameChangesMax is how many NameChanges the catalog remembers.
const nameChangesMax = 4096

// NameChanges lists the most recent changes, the oldest first. The caller must not change them.
func (s *Snapshot) NameChanges() []NameChange { return s.nameChanges }

// HasNameChangesSince reports whether the dump contains every NameChange that happened after t.
func (d *Dump) HasNameChangesSince(t time.Time) bool {
	return len(d.NameChanges) < nameChangesMax || d.NameChanges[0].At.Before(t)
}

// ColumnKnownAs returns the index of the column of d that has the given name. If no column has it, the result is the
// last column that lost the name by RENAME, or else -1. Unless the stream is shared, a former name is known only
// while it is among the NameChanges.
func (s *Snapshot) ColumnKnownAs(d Desc, name string) int {
	if i := d.Schema.Index(name); i >= 0 || d.Schema == nil || name == "" {
		return i
	}
	for _, former := range d.FormerColumns {
		if former.Name == name {
			return former.Index
		}
	}
	for _, c := range slices.Backward(s.nameChanges) {
		isColumn := c.Column > 0 && c.Column <= len(d.Schema.Columns) // the snapshot may be newer than d
		if c.ID == d.ID && c.From == name && isColumn {
			return c.Column - 1
		}
	}
	return -1
}

// noteName records that entry e has renamed a stream, or has dropped it if the new name is "".
func (f *Fold) noteName(e *replication.Entry, d *Desc, to string) {
	if f.now.cluster >= Version6 && d.Consumer == nil {
		f.noteChange(e, d, NameChange{From: d.Name, To: to})
	}
}

// noteColumns records the columns that entry e adds to a stream or renames.
func (f *Fold) noteColumns(e *replication.Entry, d *Desc, to *Schema) {
	for i, c := range to.Columns {
		change := NameChange{To: c.Name, Column: i + 1}
		if i < len(d.Schema.Columns) {
			change.From = d.Schema.Columns[i].Name
		}
		if change.From != change.To {
			f.noteChange(e, d, change)
		}
	}
}

func (f *Fold) noteChange(e *replication.Entry, d *Desc, c NameChange) {
	c.At, c.ID, c.Created = time.UnixMicro(e.AppendedAt).UTC(), d.ID, d.CreatedAt
	list := append(f.now.nameChanges, c)
	f.now.nameChanges = list[max(0, len(list)-nameChangesMax):]
}
