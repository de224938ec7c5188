package state

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// ColumnRename gives a column another name. The zero value renames nothing.
type ColumnRename struct{ From, To string }

// TagOf returns the Tag of a new column. The tag is needed because a value's position in a row does not identify its
// column:
//
//  1. Column a is added, and rows get values for it.
//  2. The catalog is recovered from a node that had not heard of a.
//  3. Column b is added at the same place. The values of a must not be read as b's.
//
// The tag depends on the name and the type, so adding a again brings its values back.
func TagOf(c Column) uint32 {
	return max(crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %d %s", c.Type, c.Typmod, c.Name)), 1)
}

// ColumnsAltered adds columns to a stream, or renames one. It is the change for a catalog.ColumnsRequest.
type ColumnsAltered struct {
	ID     replication.StreamID
	Named  string // as in StreamDropped
	Add    []Column
	Rename ColumnRename
}

func (f *Fold) alterColumns(e *replication.Entry, c *ColumnsAltered) Outcome {
	old, ok := f.meant(c.ID, c.Named)
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	}
	schema, err := c.applyTo(old.Schema)
	if err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	if c.Rename.From != "" {
		schema = f.now.keepNames(old, old.Name, schema)
	}
	return f.setColumns(e, old, schema)
}

// setColumns gives a stream a schema that extends its own.
func (f *Fold) setColumns(e *replication.Entry, old *Desc, schema *Schema) Outcome {
	passesNames := f.now.cluster >= Version14 && schema.ReusesNames()
	if passesNames {
		schema = old.redefineFormerHolders(schema, e.AppendedAt)
	}
	if err := schema.Check(); err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	if err := f.now.checkNames("alter", old, &Desc{Name: old.Name, Schema: schema}); err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	for c := range f.now.ConsumersOf(old.ID) {
		if err := c.Consumer.Workers.checkColumns(schema); err != nil {
			return Outcome{Desc: *old, Err: err}
		}
	}
	d := *old
	d.Schema, d.FormerColumns = schema, old.formerColumnsWith(schema)
	if name, ok := d.passedName(); ok && !passesNames {
		return Outcome{Desc: *old, Err: columnError(ColumnFormer, name)}
	}
	d.FormerColumns = slices.DeleteFunc(d.FormerColumns, schema.hasTaken)
	d.renameKeyIndexes(old.Schema)
	f.noteColumns(e, old, schema)
	marks := f.markPending(&d)
	f.revise(&d)
	f.put(&d)
	f.passKeyNames(old.Indexes)
	return Outcome{Desc: d, Pending: marks}
}

func (c *ColumnsAltered) applyTo(old *Schema) (*Schema, error) {
	if old == nil {
		return nil, columnError(ColumnsNone, "")
	}
	s := new(*old)
	s.Columns = slices.Concat(old.Columns, c.Add)
	if from, to := c.Rename.From, c.Rename.To; from != "" {
		switch i := s.Index(from); {
		case s.IsSystem(from):
			return nil, columnError(ColumnReserved, from)
		case i < 0:
			return nil, columnError(ColumnMissing, from)
		case from == to:
			return nil, columnError(ColumnExists, to)
		default:
			s.Columns[i].Name = to
		}
	}
	return s, nil
}
