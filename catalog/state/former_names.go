package state

import (
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Programs keep names, together with positions or rows that make sense only for the stream or column that had the
// name. After a rename, the old name causes an error, which does no harm. The harm comes when the name is given to
// something else:
//
//  1. Consumer c reads stream a, which is renamed. A new stream gets the name a.
//  2. The reader of c goes on reading a, and acknowledges the ids of the new stream. Entries of its own are skipped.
//
// Fencing the reader would not help, because it may claim again and use the same name. So the fold refuses step 1.

// formerName is a name that the stream of a consumer has had.
type formerName struct {
	name string
	log  replication.StreamID // the consumer
}

func (a formerName) before(b formerName) bool {
	return a.name < b.name || a.name == b.name && a.log < b.log
}

// reserveName keeps the name that a stream is losing, for as long as one of its present consumers exists.
func (f *Fold) reserveName(stream *Desc) {
	for _, d := range slices.Collect(f.now.ConsumersOf(stream.ID)) {
		if !slices.Contains(d.Consumer.FormerNames, stream.Name) {
			d.Consumer = new(*d.Consumer)
			d.Consumer.FormerNames = append(slices.Clip(d.Consumer.FormerNames), stream.Name)
			f.put(&d)
		}
	}
}

// checkReserved returns an error if a name is reserved for a stream other than taker, which is 0 for a new one.
func (s *Snapshot) checkReserved(op string, r Ref, taker replication.StreamID) (err error) {
	if err := s.checkPendingName(op, r, taker); err != nil || r.Consumer {
		return err
	}
	s.reserved.Ascend(formerName{name: r.Name}, func(n formerName) bool {
		if n.name != r.Name {
			return false
		}
		d, _ := s.byID.Get(n.log)
		if stream, exists := s.byID.Get(d.Consumer.Stream); exists && stream.ID != taker { // a slot outlives its stream
			err = r.ErrorOf(op, api.KindNameReserved)
		}
		return err == nil
	})
	return err
}

// FormerColumn is a name that a column of a shared stream has had. No other column can get it: a client that repeats a
// row would write other columns than before, and be told of a conflict with its own row. Backups store it as JSON.
type FormerColumn struct {
	Name  string
	Index int // in Schema.Columns
}

// withColumns returns d with a Schema that extends its own, or an error if that gives a FormerColumn to another column.
// The name of a dropped column is reserved in the same way.
func (d Desc) withColumns(to *Schema) (Desc, error) {
	for _, former := range d.FormerColumns {
		if i := to.Index(former.Name); i >= 0 && i != former.Index {
			return d, columnError(ColumnFormer, former.Name)
		}
	}
	for i, c := range d.Schema.Columns {
		if d.Shared && to.Columns[i].Dropped && to.Index(c.Name) >= 0 {
			return d, columnError(ColumnFormer, c.Name)
		}
		former := FormerColumn{c.Name, i}
		if d.Shared && c.Name != to.Columns[i].Name && !slices.Contains(d.FormerColumns, former) {
			d.FormerColumns = append(slices.Clip(d.FormerColumns), former)
		}
	}
	d.Schema = to
	return d, nil
}
