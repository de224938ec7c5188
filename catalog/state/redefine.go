package state

import (
	"bytes"
	"hash/fnv"
	"slices"
	"time"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Definition is the part of a Column that ALTER COLUMN and DROP COLUMN change. No change rewrites a row, so a column
// keeps its former definitions, for three reasons. The first definition says what the stored bytes mean. A retried
// INSERT may have been sent under any of the definitions. And a restore goes back to the definition that applied at
// its point in time.
type Definition struct {
	Type        uint32
	Typmod      int32
	NotNull     bool `json:",omitempty"`
	Default     []byte
	DefaultText string    `json:",omitempty"`
	Until       time.Time // when it was replaced; zero for the current one
}

// alike reports whether two definitions produce the same rows.
func (d Definition) alike(o Definition) bool {
	return d.Type == o.Type && d.Typmod == o.Typmod && d.NotNull == o.NotNull && sameField(d.Default, o.Default) &&
		(d.Default != nil || d.DefaultText == o.DefaultText)
}

// IsComputed reports whether the default is an expression that is evaluated for each row.
func (d Definition) IsComputed() bool { return d.Default == nil && d.DefaultText != "" }

func sameField(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// Current returns the definition that c has now.
func (c *Column) Current() Definition {
	return Definition{Type: c.Type, Typmod: c.Typmod, NotNull: c.NotNull, Default: c.Default, DefaultText: c.DefaultText}
}

// First returns the definition with which c was declared.
func (c *Column) First() Definition {
	if len(c.Former) > 0 {
		return c.Former[0]
	}
	return c.Current()
}

// History returns all definitions that c has had, from the first to the current one.
func (c *Column) History() []Definition { return append(slices.Clip(c.Former), c.Current()) }

func (c *Column) set(d Definition) {
	c.Type, c.Typmod, c.NotNull, c.Default, c.DefaultText = d.Type, d.Typmod, d.NotNull, d.Default, d.DefaultText
}

// Redefine gives c a new definition, unless the current one is equivalent. The caller must have checked that all rows
// fit the new definition.
func (c *Column) Redefine(d Definition) {
	if !d.alike(c.Current()) {
		c.Former = c.History()
		c.set(d)
	}
}

// Drop hides the column. Rows keep a field for it, which is null in rows that are made later.
func (c *Column) Drop() {
	c.Former, c.Dropped, c.Comment = c.History(), true, ""
	c.set(Definition{Type: c.Type, Typmod: c.Typmod})
}

// Rewind undoes the changes of c's definition that were made after t.
func (c *Column) Rewind(t time.Time) {
	if i := slices.IndexFunc(c.Former, func(d Definition) bool { return d.Until.After(t) }); i >= 0 {
		c.set(c.Former[i])
		c.Former, c.Dropped = c.Former[:i], false
	}
}

// continues reports whether c can result from an older column by any number of changes.
func (c Column) continues(old Column) bool {
	n := len(old.Former)
	switch {
	case c.Tag != old.Tag, len(c.Former) < n, !slices.EqualFunc(c.Former[:n], old.Former, Definition.alike):
		return false
	case len(c.Former) == n:
		return c.Dropped == old.Dropped && c.Current().alike(old.Current())
	}
	return !old.Dropped && c.Former[n].alike(old.Current())
}

// BecameNotNull reports whether c is NOT NULL, although a row that was made with earlier columns may have a null in it.
// That needs Version12, whose sequencers refuse such rows.
func (c Column) BecameNotNull() bool {
	allowsNull := func(d Definition) bool { return !d.NotNull }
	return c.NotNull && ((c.Tag != 0 && c.Missing() == nil) || slices.ContainsFunc(c.Former, allowsNull))
}

// IsRedefined reports whether a column has been altered or dropped. Such a schema needs Version8.
func (s *Schema) IsRedefined() bool {
	return s != nil && slices.ContainsFunc(s.Columns, func(c Column) bool { return len(c.Former) > 0 })
}

// clone returns a copy of s whose columns may be changed.
func (s *Schema) clone() *Schema {
	clone := *s
	clone.Columns, clone.Checks, clone.Keys = slices.Clone(s.Columns), slices.Clone(s.Checks), slices.Clone(s.Keys)
	return &clone
}

// checksum returns a hash of the content of s.
func (s *Schema) checksum() uint64 {
	h := fnv.New64a()
	h.Write(encode(Version8, func(c *coder) { c.schema(&s) }))
	return h.Sum64()
}

// ColumnsRedefined replaces the columns of a stream, from Version8 on. The fold knows nothing about types, so it
// relies on the statement's checks. The entry therefore has no effect unless the stream still has the columns that
// the statement saw.
type ColumnsRedefined struct {
	ID    replication.StreamID
	Named string // as in StreamDropped
	From  uint64 // the checksum of the columns that the statement saw
	To    *Schema
}

// Redefined returns the entry for the changes that edit makes in a copy of a stream's columns.
func Redefined(d Desc, edit func(*Schema) error) (*ColumnsRedefined, error) {
	if d.Schema == nil {
		return nil, columnError(ColumnsNone, "")
	}
	to := d.Schema.clone()
	if err := edit(to); err != nil {
		return nil, err
	}
	return &ColumnsRedefined{ID: d.ID, Named: d.Name, From: d.Schema.checksum(), To: to}, to.Check()
}

func (f *Fold) redefineColumns(e *replication.Entry, c *ColumnsRedefined) Outcome {
	old, ok := f.meant(c.ID, c.Named)
	switch {
	case !ok:
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	case old.Schema.checksum() != c.From:
		return Outcome{Desc: *old, Err: ErrMovedOn}
	case c.To == nil || !c.To.Extends(old.Schema):
		return Outcome{Desc: *old, Err: errUnreadable()}
	}
	return f.setColumns(e, old, c.To.dated(old.Schema, e.AppendedAt))
}

// dated returns a copy of s in which the changes since old have the timestamp now, in µs since 1970.
func (s *Schema) dated(old *Schema, now int64) *Schema {
	to := s.clone()
	for i := range to.Columns {
		former := slices.Clone(to.Columns[i].Former)
		for n := range former {
			if former[n].Until.IsZero() {
				former[n].Until = time.UnixMicro(now).UTC()
			}
		}
		to.Columns[i].Former = former
	}
	to.dateChecks(old, now)
	to.dateKeys(old, now)
	return to
}

func errUnreadable() error { return Invalid("The new columns cannot read the stream's rows.", "") }

func (ch *ColumnsRedefined) format(c *coder) {
	uvarint(c, &ch.ID)
	c.string(&ch.Named)
	fixed64(c, &ch.From)
	c.schema(&ch.To)
}

func (c *coder) history(col *Column) {
	c.bool(&col.Dropped)
	repeated(c, &col.Former, 6, func(d *Definition) {
		uvarint(c, &d.Type)
		c.typmod(&d.Typmod)
		c.bool(&d.NotNull)
		c.string(&d.DefaultText)
		c.nullable(&d.Default)
		c.time(&d.Until)
	})
}
