package erase

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// keysIn returns the further keys (the unique keys besides the main key) that include a replaced column.
func (all columns) keysIn(schema *state.Schema) []state.FurtherKey {
	isReplaced := func(position int) bool {
		_, ok := all.fields[position-1]
		return ok
	}
	return slices.DeleteFunc(schema.FurtherKeys(), func(k state.FurtherKey) bool { return !slices.ContainsFunc(k.Columns, isReplaced) })
}

// checkUnique fails if the erasure gives two entries the same value of a further unique key. data is the entry's data
// after the erasure. Only entries that have the replacement values can collide, whether or not they were chosen, so
// only those are remembered.
func (p *Pass) checkUnique(id replication.EntryID, data []byte) error {
	for _, k := range p.eraser.keys {
		erased, err := p.eraser.columns.replace(data)
		if err != nil {
			return err
		}
		value := k.Value(data, nil)
		if value == nil || !bytes.Equal(value, k.Value(erased, nil)) {
			continue
		}
		key := state.KeyValue{Further: k.Number, Value: string(value)}
		if other := p.taken[key]; other != 0 {
			return fmt.Errorf("it would have the unique key %q of entry %d. Erase with null, or with another value for each entry", k.Name, other)
		}
		p.taken[key] = id
	}
	return nil
}
