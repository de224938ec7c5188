package state

import "slices"

// The fold gives each further key an ordinary Index on its columns. That index serves queries, provides the key's
// OID, and reserves the key's name among the names of relations.
//
// If a table is restored next to its original, those names are taken, so the restored table's indexes get other
// names. Its keys keep their names, which programs rely on. The indexes take the names back when the original is
// dropped.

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

// renameKeyIndexes renames the index of each further key whose name has changed since the schema old.
func (d *Desc) renameKeyIndexes(old *Schema) {
	d.Indexes = slices.Clone(d.Indexes)
	for i, x := range d.Indexes {
		if x.Key != 0 && x.Key <= len(old.Keys) && old.FurtherKey(x.Key).Name != d.Schema.FurtherKey(x.Key).Name {
			d.Indexes[i].Name = d.Schema.FurtherKey(x.Key).Name
		}
	}
}

// passKeyNames is given a list of indexes that may just have been dropped. If another table has a key with the name of
// such an index, that key's index gets the freed name. This is not part of put, because put also loads a saved fold
// one stream at a time, and any name may look free then.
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

// ListedSchema returns the schema as lists of relations show it: each further key has the name of its index, and
// trial rules are left out.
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
