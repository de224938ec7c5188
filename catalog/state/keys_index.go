package state

import "slices"

// The fold gives each further key an ordinary Index on its columns. That serves queries, and holds the key's OID and its
// place among the names of relations.
//
// A table that is restored beside its original finds those names taken, so its indexes get others. Its keys keep theirs,
// which programs rely on, and the indexes take them back when the original is dropped.

// deriveIndexes gives d exactly one index for each further key, except for trial keys and those of a nameless table.
func (d *Desc) deriveIndexes() {
	if d.IsNameless() {
		return
	}
	keys := d.SchemaWithoutTrial().FurtherKeys()
	d.Indexes = slices.DeleteFunc(slices.Clone(d.Indexes), func(x Index) bool {
		return x.Key != 0 && !slices.ContainsFunc(keys, func(k FurtherKey) bool { return k.Number == x.Key })
	})
	for _, k := range keys {
		if slices.ContainsFunc(d.Indexes, func(x Index) bool { return x.Key == k.Number }) {
			continue
		}
		for i, position := range k.Columns {
			value := Expression{{Column: entryColumns + position}}
			d.Indexes = append(d.Indexes, Index{Name: k.Name, Continues: i > 0, Method: BTree, Value: value, Key: k.Number})
		}
	}
}

// renameKeyIndexes makes the indexes of further keys follow the keys that had other names in the previous schema of d.
func (d *Desc) renameKeyIndexes(old *Schema) {
	d.Indexes = slices.Clone(d.Indexes)
	for i, x := range d.Indexes {
		if x.Key != 0 && x.Key <= len(old.Keys) && old.FurtherKey(x.Key).Name != d.Schema.FurtherKey(x.Key).Name {
			d.Indexes[i].Name = d.Schema.FurtherKey(x.Key).Name
		}
	}
}

// passKeyNames gives the name of each dropped index of a key to the index of another table's key with that name. It is
// not part of put, because put also loads a saved fold one stream at a time, when any name may look free.
func (f *Fold) passKeyNames(former Indexes) {
	for _, x := range former {
		if x.Key == 0 || has(f.now.indexNames, x.Name) {
			continue
		}
		for _, d := range slices.Collect(f.now.WithConstraint(x.Name)) {
			if k, ok := d.Schema.KeyNamed(x.Name); ok {
				f.setIndexes(d, slices.DeleteFunc(slices.Clone(d.Indexes), func(own Index) bool { return own.Key == k.Number }))
				break
			}
		}
	}
}

// ListedSchema returns the schema for a list of relations, in which each further key has the name of its index. It has no
// trial rules.
func (d *Desc) ListedSchema() *Schema {
	s := d.SchemaWithoutTrial()
	for _, x := range d.Indexes {
		if x.Key != 0 && x.Key <= len(s.Keys) && s.FurtherKey(x.Key).Name != x.Name {
			s = s.clone()
			s.FurtherKey(x.Key).Name = x.Name
		}
	}
	return s
}
