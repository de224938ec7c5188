package store

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// valueCopier copies the states and commits of a damaged table. Values that cannot be read are rewritten from memory.
// If a stream's values are not in memory either, its replica is not running, and a lostValue keeps it from ever running
// again. The keys are lost too, so the copier cannot tell which streams the damaged range had. Therefore every id in
// that range without values in memory gets a lostValue, whether or not that stream was ever stored here.
type valueCopier struct {
	store *Store
	table *damagedFile
	to    *sstable.Writer
	next  []byte // the lowest key that may come next
	keys  int
}

// maxLost is how many stream ids a damaged range may span. Ids are given out in sequence, but the recovery of a
// cluster skips a million.
const maxLost = 4 << 20

func (c *valueCopier) run() error {
	for bytes.Compare(c.next, c.table.high) < 0 { // a table without its index fails at any key
		err := c.copy()
		if err == nil || !pebble.IsCorruptionError(err) {
			return err
		}
		if err := c.skip(); err != nil {
			return err
		}
	}
	return nil
}

// copy copies values until the table ends, or until one cannot be read.
func (c *valueCopier) copy() error {
	it, err := c.store.db.NewIter(&pebble.IterOptions{LowerBound: c.next, UpperBound: c.table.high})
	if err != nil {
		return err
	}
	for valid := it.First(); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			it.Close()
			return err
		}
		if err := c.set(it.Key(), value); err != nil {
			it.Close()
			return err
		}
	}
	return it.Close()
}

func (c *valueCopier) set(key, value []byte) error {
	c.next = append(bytes.Clone(key), 0)
	c.keys++
	return c.to.Set(key, value)
}

// skip passes over a damaged range, from c.next up to the next readable key. It writes a substitute for each value in
// that range.
func (c *valueCopier) skip() error {
	space := c.next[0]
	from, end := streamAfter(c.next), streamAfter(c.table.high)
	readable, err := c.find(from, end)
	if err != nil {
		return err
	}
	after := c.table.high
	if readable != nil {
		after = readable
		end, _ = format.StreamOfPrefix(readable)
	}
	if after[0] != space { // tables of older releases may have both
		return fmt.Errorf("the last streams of space %d may be among those that cannot be read", space)
	}
	if end-from > maxLost {
		return fmt.Errorf("the streams %d to %d cannot be read", from, end-1)
	}
	for id := from; id < end; id++ {
		value := lostValue
		if v := c.store.values[id]; v != nil && space == format.StateSpace {
			value = v.state
		} else if v != nil {
			value = v.commit
		}
		if value == nil {
			continue
		}
		if err := c.set(format.AppendStreamKey(nil, space, id), value); err != nil {
			return err
		}
	}
	c.next = after
	return nil
}

// find returns the next key that can be read, or nil if the table has none. It may miss a few readable keys.
func (c *valueCopier) find(from, end replication.StreamID) (key []byte, err error) {
	const stride = 64
	_, err = search(replication.EntryID(from), replication.EntryID(end-1), stride, func(id replication.EntryID) (probeResult, error) {
		it, err := c.store.db.NewIter(&pebble.IterOptions{LowerBound: c.next, UpperBound: c.table.high})
		if err != nil {
			return damaged, err
		}
		seen := nothing
		for valid := it.SeekGE(format.AppendStreamKey(nil, c.next[0], replication.StreamID(id))); valid; valid = it.Prev() {
			key, seen = bytes.Clone(it.Key()), readable
		}
		err = it.Close()
		if seen == nothing && err != nil {
			seen = damaged
		}
		return seen, ignoreDamage(err)
	})
	return key, err
}

// streamAfter returns the lowest stream whose key is not below key.
func streamAfter(key []byte) replication.StreamID {
	id, _ := format.StreamOfPrefix(key)
	if len(key) > format.StreamKeySize {
		id++
	}
	return id
}
