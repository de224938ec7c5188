package session

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/replication"
)

// keyedRows finds the rows of a group by their keys.
type keyedRows struct {
	keys  [][]state.KeyValue       // the keys of each row indexed so far
	byKey map[state.KeyValue][]int // the indexes of those rows, ascending
	bytes int64                    // approximate memory of keys and byKey
}

// truncate forgets all rows but the first n. A rollback to a savepoint calls it, before other rows get the same indexes.
func (k *keyedRows) truncate(n int) {
	for k != nil && len(k.keys) > n {
		for _, key := range k.keys[len(k.keys)-1] {
			k.bytes -= int64(keyBytes + len(key.Value))
			k.byKey[key] = k.byKey[key][:len(k.byKey[key])-1]
			if len(k.byKey[key]) == 0 {
				delete(k.byKey, key)
			}
		}
		k.keys = k.keys[:len(k.keys)-1]
	}
}

// cover updates k to index exactly the given rows, which must be a prefix of the group.
func (k *keyedRows) cover(schema *state.Schema, rows [][]byte) {
	k.truncate(len(rows))
	for i := len(k.keys); i < len(rows); i++ {
		k.keys = append(k.keys, schema.KeyValues(rows[i]))
		for _, key := range k.keys[i] {
			k.bytes += int64(keyBytes + len(key.Value))
			k.byKey[key] = append(k.byKey[key], i)
		}
	}
}

// rowsByKey returns the indexes of the first n rows by their keys.
func (g *Group) rowsByKey(n int) map[state.KeyValue][]int {
	if g.keyed == nil {
		g.keyed = &keyedRows{byKey: make(map[state.KeyValue][]int)}
	}
	g.keyed.cover(g.desc().Schema, g.payloads[:n])
	return g.keyed.byKey
}

// keyBytes is about the memory for one key of one row in a map, without the key's value. With many keys, that is far more than
// the row itself.
const keyBytes = 128

// indexKeys indexes the keys of the first n rows of g. Call it before rowsByKey on a group that lives as long as its
// transaction, because rowsByKey does not count memory. indexKeys works in steps, and fails when there is no memory for
// more. A Go map never shrinks, so the transaction is charged for the largest size that each stream's map has reached.
func (s *Session) indexKeys(g *Group, n int) error {
	const step = 1024 // rows
	if keysPerRow(g.desc().Schema) == 0 {
		return nil
	}
	for covered := 0; covered < n; {
		if g.keyed != nil {
			covered = len(g.keyed.keys)
		}
		covered = min(n, covered+step)
		g.rowsByKey(covered)
		counted := s.tx.keysCounted[g.desc().ID]
		if g.keyed.bytes <= counted {
			continue
		}
		size := g.keyed.bytes + g.keyed.bytes/8 // with headroom, so that few statements have to ask for more
		if err := s.tx.note(s.account, size-counted); err != nil {
			return err
		}
		if s.tx.keysCounted == nil {
			s.tx.keysCounted = make(map[replication.StreamID]int64)
		}
		s.tx.keysCounted[g.desc().ID] = size
	}
	return nil
}

// reserveKeys reserves memory for a map of all keys of a trial that the session checks locally, without a sequencer.
func (s *Session) reserveKeys(trial *Group) (release func(), err error) {
	const little = 1 << 20
	room := memory.Room{Node: s.node.memory, Account: s.account}
	size := int64(keyBytes * keysPerRow(trial.desc().Schema) * len(trial.payloads))
	if size <= little {
		return func() {}, nil
	}
	if err := room.Check(size); err != nil {
		return nil, explainKept(err)
	}
	return func() { room.Release(size) }, explainKept(room.Reserve(size))
}

func keysPerRow(schema *state.Schema) int {
	if _, keyed := schema.KeyIndex(); keyed {
		return 1 + len(schema.FurtherKeys())
	}
	return len(schema.FurtherKeys())
}
