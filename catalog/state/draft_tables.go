package state

import (
	"iter"

	"github.com/tidwall/btree"

	"github.com/walle-log/walle/replication"
)

// draftTables holds the tables of a Draft. Each statement makes a new Draft, so a copy shares everything that it does
// not change with the original. Otherwise the cost of a transaction would grow with the square of the number of its
// statements.
type draftTables struct {
	byPlace    sortedMap[replication.StreamID, *DraftTable] // keyed by draftPlace; nil until the first table is added
	latest     *changedTable
	entryBytes int // the encoded size of all tables in a TablesChanged
}

// changedTable is an element of a linked list of all changes so far, latest first.
type changedTable struct {
	id      replication.StreamID
	earlier *changedTable
}

// draftPlace returns a table's sort key. Existing tables sort first, followed by new tables in the order of their
// creation.
func draftPlace(id replication.StreamID) replication.StreamID {
	if IsProvisional(id) {
		return firstProvisional + (endProvisional - id)
	}
	return id
}

// copyOrNewMap returns a map that the caller may change. m may be nil.
func copyOrNewMap[V any](m sortedMap[replication.StreamID, V]) sortedMap[replication.StreamID, V] {
	// The tree's nodes are small, because each statement copies one path of nodes, and a savepoint may keep the copies
	// alive.
	const degree = 4
	if m == nil {
		return btree.NewMap[replication.StreamID, V](degree)
	}
	return copyMap(m, true)
}

// set adds or replaces a table. It removes a table that the draft has both created and dropped.
func (all *draftTables) set(id replication.StreamID, t DraftTable) {
	all.byPlace, all.latest = copyOrNewMap(all.byPlace), &changedTable{id, all.latest}
	if old, ok := all.byPlace.Delete(draftPlace(id)); ok {
		all.entryBytes -= old.entryBytes
	}
	if t.Before == nil && t.After == nil {
		return
	}
	change := t.change(nil)
	t.entryBytes = len(encode(VersionNewest, func(c *coder) { c.tableChange(&change) }))
	all.entryBytes += t.entryBytes
	all.byPlace.Set(draftPlace(id), &t)
}

// Tables lists the tables in the order that TablesChanged needs. It takes time in proportion to their number, so
// avoid calling it for each statement.
func (d *Draft) Tables() (list []DraftTable) {
	if d != nil && d.tables.byPlace != nil {
		for _, t := range d.tables.byPlace.Values() {
			list = append(list, *t)
		}
	}
	return list
}

// Table finds a table that the draft changes.
func (d *Draft) Table(id replication.StreamID) (DraftTable, bool) {
	if d != nil && d.tables.byPlace != nil {
		if t, ok := d.tables.byPlace.Get(draftPlace(id)); ok {
			return *t, true
		}
	}
	return DraftTable{}, false
}

// ChangedSince yields the tables that have changed since an earlier draft of the same transaction, which may be nil.
// It may yield a table several times, and may yield one that is no longer among the Tables.
func (d *Draft) ChangedSince(earlier *Draft) iter.Seq[replication.StreamID] {
	return func(yield func(replication.StreamID) bool) {
		for c := d.latestChange(); c != nil && c != earlier.latestChange() && yield(c.id); {
			c = c.earlier
		}
	}
}

func (d *Draft) latestChange() *changedTable {
	if d == nil {
		return nil
	}
	return d.tables.latest
}

// EntryBytes estimates the size of the draft's entry, without its changes of rights.
func (d *Draft) EntryBytes() int {
	if d == nil {
		return 0
	}
	return d.tables.entryBytes
}
