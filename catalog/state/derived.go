package state

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/replication"
)

// SQL finds a stream by its OID, and a table by the name of its counter. Both are derived from the Desc, and a
// Snapshot keeps an index for each: bySlot and bySequence. Several streams may share a key in those indexes. They can
// share an OID slot after a recovery or if they predate Version12, and a counter's name after a rename. A third
// index, byRuleName, has the names of checks and keys, which need only be unique within a table.

// SequenceName returns the name of the counter of a table with this schema. It returns "" if there is no counter, or
// the table has no name yet.
func (s *Schema) SequenceName(table string) string {
	if i, counts := s.CounterIndex(); counts && table != "" {
		return cmp.Or(s.Counter.Name, pgname.Derive(table, s.Columns[i].Name, pgname.SequenceSuffix))
	}
	return ""
}

// WithSequence lists the tables whose counter has the given name.
func (s *Snapshot) WithSequence(name string) (tables []Desc) {
	ids, _ := s.bySequence.Get(name)
	for _, id := range ids {
		d, _ := s.StreamByID(id)
		tables = append(tables, d)
	}
	return tables
}

// listDerived adds d to the derived indexes, and removes its previous description from them. byID must still hold
// that previous description.
func (f *Fold) listDerived(d *Desc) {
	if old, ok := f.now.byID.Get(d.ID); ok && old.Name == d.Name && old.Schema == d.Schema {
		return
	}
	f.unlistDerived(d.ID)
	addID(f.now.bySlot, oidSlot(d.ID), d.ID)
	if name := d.Schema.SequenceName(d.Name); name != "" {
		addID(f.now.bySequence, name, d.ID)
	}
	for _, name := range d.Schema.ruleNames() {
		addID(f.now.byRuleName, name, d.ID)
	}
}

func (f *Fold) unlistDerived(id replication.StreamID) {
	if d, ok := f.now.byID.Get(id); ok {
		removeID(f.now.bySlot, oidSlot(id), id)
		removeID(f.now.bySequence, d.Schema.SequenceName(d.Name), id)
		for _, name := range d.Schema.ruleNames() {
			removeID(f.now.byRuleName, name, id)
		}
	}
}

// ruleNames lists the names that were given to checks and keys, each once. s may be nil.
func (s *Schema) ruleNames() (names []string) {
	if s == nil {
		return nil
	}
	if s.KeyName != "" {
		names = append(names, s.KeyName)
	}
	for _, k := range s.FurtherKeys() {
		names = append(names, k.Name)
	}
	for _, c := range s.Checks {
		if !c.Dropped {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// streamIDs is a sorted list, which is never changed in place.
type streamIDs = []replication.StreamID

func addID[K cmp.Ordered](index sortedMap[K, streamIDs], key K, id replication.StreamID) {
	ids, _ := index.Get(key)
	ids = append(slices.Clip(ids), id)
	slices.Sort(ids)
	index.Set(key, ids)
}

func removeID[K cmp.Ordered](index sortedMap[K, streamIDs], key K, id replication.StreamID) {
	ids, _ := index.Delete(key)
	if i := slices.Index(ids, id); len(ids) > 1 {
		index.Set(key, slices.Concat(ids[:i], ids[i+1:]))
	}
}
