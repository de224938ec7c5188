package catalog

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// ColumnsRequest asks to add columns to a stream, or to rename one.
type ColumnsRequest struct {
	Name   string
	Add    []Column // their Tag is ignored
	Rename ColumnRename
	Guard  Guard // nil: any stream may be changed
}

// ColumnRename gives a column another name. The zero value renames none.
type ColumnRename struct{ From, To string }

// AlterColumns changes the columns of a stream, all or none, and returns its new description. Like AlterStream it
// waits until the stream's writer knows. If the columns do not allow the change, the error has a *ColumnError.
func (c *Catalog) AlterColumns(ctx context.Context, req ColumnsRequest) (Desc, error) {
	if err := c.requires(ctx, Version6, "A change of columns"); err != nil {
		return Desc{}, engine.Named(err, req.Name)
	}
	ch := ColumnsAltered{Named: req.Name, Add: slices.Clone(req.Add), Rename: req.Rename}
	for i := range ch.Add {
		ch.Add[i].Tag = TagOf(ch.Add[i])
	}
	if len(ch.Add) > 0 { // the fold checks again, but the entry must not be too large
		if err := (&Schema{Columns: ch.Add}).Check(); err != nil {
			return Desc{}, engine.Named(err, req.Name)
		}
	}
	if req.Rename.From != "" {
		req.Guard = req.Guard.and(MayRenameColumn)
	}
	return c.change(ctx, "alter", Ref{Name: req.Name}, req.Guard, func(d Desc) Change {
		ch.ID = d.ID
		return &ch
	})
}

// TagOf returns the Tag of a new column. A value's place in a row does not say whose it is:
//
//  1. Column a is added, and rows get values for it.
//  2. The catalog is recovered from a node that had not heard of a.
//  3. Column b is added at the same place. The values of a must not be read as b's.
//
// The tag depends on the name and the type, so adding a again brings its values back.
func TagOf(c Column) uint32 {
	return max(crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %d %s", c.Type, c.Typmod, c.Name)), 1)
}

// ColumnsAltered is the entry of a ColumnsRequest.
type ColumnsAltered struct {
	ID     replication.StreamID
	Named  string // as in StreamDropped
	Add    []Column
	Rename ColumnRename
}

func (c *ColumnsAltered) encode(e *encoder) {
	e.uvarint(uint64(c.ID))
	e.string(c.Named)
	e.columns(c.Add)
	e.string(c.Rename.From)
	e.string(c.Rename.To)
}

func (c *ColumnsAltered) decode(d *decoder) {
	c.ID = replication.StreamID(d.uvarint())
	c.Named = d.string()
	c.Add = d.columns()
	c.Rename = ColumnRename{From: d.string(), To: d.string()}
}

func (f *Fold) alterColumns(e *replication.Entry, c *ColumnsAltered) Outcome {
	old, ok := f.meant(c.ID, c.Named)
	if !ok {
		return Outcome{Err: &engine.Error{Op: "alter", Kind: engine.KindNoStream, Stream: c.ID}}
	}
	schema, err := c.applyTo(old.Schema)
	if err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	d, err := old.withColumns(schema)
	if err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	f.noteColumns(e, old, schema)
	f.put(&d)
	return Outcome{Desc: d}
}

func (c *ColumnsAltered) applyTo(old *Schema) (*Schema, error) {
	if old == nil {
		return nil, columnError(ColumnsNone, "")
	}
	s := new(*old)
	s.Columns = slices.Concat(old.Columns, c.Add)
	if from, to := c.Rename.From, c.Rename.To; from != "" {
		switch i := s.Index(from); {
		case slices.Contains(reservedColumns, from), i >= 0 && i+1 == s.Version:
			return nil, columnError(ColumnReserved, from)
		case i < 0:
			return nil, columnError(ColumnMissing, from)
		case from == to:
			return nil, columnError(ColumnExists, to)
		default:
			s.Columns[i].Name = to
		}
	}
	return s, s.Check()
}

// checkSchema returns an error if a new stream cannot have s.
func (c *Catalog) checkSchema(ctx context.Context, s *Schema) error {
	if s == nil {
		return nil
	}
	if err := s.Check(); err != nil {
		return err
	}
	if s.IsUnique() {
		return c.requires(ctx, Version7, "A unique key")
	}
	return c.requires(ctx, Version6, "A stream with columns")
}

// spreadPatience is how long spreadColumns waits for a node.
const spreadPatience = 500 * time.Millisecond

// spreadColumns waits until the connected nodes know of a change of d, if d has columns. A statement is planned with
// the local catalog, so a client that continues on another node would otherwise find the old columns there. A node that
// does not answer is left behind: rows are read correctly with old columns too.
func (c *Catalog) spreadColumns(ctx context.Context, d Desc) {
	if d.Schema == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, spreadPatience)
	defer cancel()
	version := c.Snapshot().Version()
	var asking sync.WaitGroup
	for _, n := range c.others() {
		if c.cfg.Alive(n) {
			asking.Go(func() { c.hasHeard(ctx, n, version) })
		}
	}
	asking.Wait()
}
