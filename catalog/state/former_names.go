package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Programs store names, together with positions or rows that make sense only for the stream or column that had the
// name. After a rename, the old name causes an error, which does no harm. The harm comes when the name is given to
// something else:
//
//  1. Consumer c reads stream a, which is renamed. A new stream gets the name a.
//  2. The reader of c goes on reading a, and acknowledges the ids of the new stream. So c skips entries of its real stream.
//
// Fencing the reader would not help, because it may claim again and use the same name. So the fold refuses step 1.

// formerName is an earlier name of a consumer's stream.
type formerName struct {
	name string
	log  replication.StreamID // the consumer
}

func (a formerName) before(b formerName) bool {
	return a.name < b.name || a.name == b.name && a.log < b.log
}

// reserveName reserves the name that a stream is losing. The reservation lasts as long as any of the stream's current
// consumers exists.
func (f *Fold) reserveName(stream *Desc) {
	for _, d := range slices.Collect(f.now.ConsumersOf(stream.ID)) {
		if !slices.Contains(d.Consumer.FormerNames, stream.Name) {
			d.Consumer = new(*d.Consumer)
			d.Consumer.FormerNames = append(slices.Clip(d.Consumer.FormerNames), stream.Name)
			f.put(&d)
		}
	}
}

// checkReserved returns an error if a name is reserved for another stream. The parameter taker is the stream that
// wants the name, or 0 for a new stream.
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

// FormerColumn is an earlier name of a column of a shared stream. No other column can get that name, unless
// Schema.ReusesNames allows it. Backups store a FormerColumn as JSON.
type FormerColumn struct {
	Name  string
	Index int // in Schema.Columns
}

// ReusesNames reports whether a column of a shared stream may get a former name of another column. That needs
// Version14.
//
// A client that retries an INSERT after such a change writes other columns than the first time. If the stream
// recognizes a retry by its version and its values, the client would then be told of a conflict with its own row. A
// table has such versions only with the option key, so all other tables may reuse names.
func (s *Schema) ReusesNames() bool { return s.IsTable() && (s.Key == 0 || s.IsUnique()) }

// hasTaken reports whether the former name now belongs to another column.
func (s *Schema) hasTaken(former FormerColumn) bool {
	i := s.Index(former.Name)
	return i >= 0 && i != former.Index
}

// formerColumnsWith returns the FormerColumns that d would have with the given schema, which must extend d's schema.
// The result is a new list.
func (d *Desc) formerColumnsWith(to *Schema) []FormerColumn {
	list := slices.Clone(d.FormerColumns)
	for i, c := range d.Schema.Columns {
		if former := (FormerColumn{c.Name, i}); d.Shared && c.Name != to.Columns[i].Name && !slices.Contains(list, former) {
			list = append(list, former)
		}
	}
	return list
}

// passedName finds a column of a shared stream whose name once belonged to a column that has been renamed or dropped.
func (d *Desc) passedName() (name string, ok bool) {
	if i := slices.IndexFunc(d.FormerColumns, d.Schema.hasTaken); i >= 0 {
		return d.FormerColumns[i].Name, true
	}
	for _, c := range d.Schema.Columns {
		if d.Shared && c.Dropped && d.Schema.Index(c.Name) >= 0 {
			return c.Name, true
		}
	}
	return "", false
}

// redefineFormerHolders returns the next schema of d, in which a renamed column counts as redefined when another column takes
// its former name. now is in µs since 1970. Otherwise a value could end up in the wrong column:
//
//  1. Column a is renamed to b, and a new column a is added. Node B is cut off, and has heard of neither.
//  2. An INSERT on B gives a value for a, which B puts into b.
//
// The sequencer refuses the rows of a statement that has missed a redefinition (S10). Dropping a column always counts
// as a redefinition.
func (d *Desc) redefineFormerHolders(to *Schema, now int64) *Schema {
	to = to.clone()
	for _, former := range d.formerColumnsWith(to) {
		c := &to.Columns[former.Index]
		isRedefined := c.Dropped || len(c.Former) > len(d.Schema.Columns[former.Index].Former)
		if to.hasTaken(former) && !isRedefined {
			c.Former = c.History()
			c.Former[len(c.Former)-1].Until = time.UnixMicro(now).UTC()
		}
	}
	return to
}
