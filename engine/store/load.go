package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Streams lists the streams that have a state here, in ascending order. If some keys of states cannot be read, it
// also lists the streams that have entries, and Load reports what is wrong with each. A stream with an unreadable
// state and no entries is not listed, but Load still reports its damage.
func (s *Store) Streams() (ids []replication.StreamID, err error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.users.leave()
	damage := s.list(format.StateSpace, func(id replication.StreamID) { ids = append(ids, id) })
	if damage == nil {
		s.reclaimer.findDropped(ids)
		return ids, nil
	}
	if !errors.Is(damage, node.ErrDamaged) {
		return nil, damage
	}
	s.config.Logger.Error("the list of streams is damaged", "error", damage.Error())
	if err := s.list(format.EntrySpace, func(id replication.StreamID) { ids = append(ids, id) }); err != nil {
		s.config.Logger.Error("the list of streams with entries is damaged", "error", err.Error())
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// list calls the function found for each stream that has keys in a key space, in ascending order. It skips malformed
// keys, and reports them as damage at the end.
func (s *Store) list(space byte, found func(replication.StreamID)) error {
	it, err := s.reader.NewIter(&pebble.IterOptions{LowerBound: []byte{space}, UpperBound: []byte{space + 1}})
	if err != nil {
		return s.listError(err)
	}
	var damage error
	lost := 0
	for valid := it.First(); valid; {
		id, ok := format.StreamOfPrefix(it.Key())
		if space != format.EntrySpace && len(it.Value()) == 0 {
			lost++ // a lostValue: the stream may never have been here
		} else if ok && (space != format.StateSpace || len(it.Key()) == format.StreamKeySize) {
			found(id)
		} else {
			damage = errors.Join(damage, fmt.Errorf("%w: key %x", node.ErrDamaged, it.Key()))
		}
		if !ok || space == format.StateSpace || id == math.MaxUint64 {
			valid = it.Next()
		} else {
			valid = it.SeekGE(format.AppendStreamKey(nil, space, id+1))
		}
	}
	if lost > 0 {
		damage = errors.Join(damage, fmt.Errorf("%w: %s may have been lost with a damaged block", node.ErrDamaged,
			plural.Count(lost, "stream", "streams")))
	}
	if err := it.Error(); err != nil {
		damage = errors.Join(damage, s.listError(err))
		it.Close() // its error is the same
		return damage
	}
	return errors.Join(damage, it.Close())
}

// listError returns the error to report when Pebble could not read a list of keys.
func (s *Store) listError(err error) error {
	if first := s.failure.first(); first != nil {
		return first
	}
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("%w: %s", node.ErrDamaged, firstLine(err))
	}
	return err
}

// Load returns the stored state of one replica. Tail has its Data, unless they are
// damaged: the position of the last entry is known even then.
func (s *Store) Load(stream replication.StreamID) (l replication.Loaded, ok bool, err error) {
	if err := s.enter(); err != nil {
		return l, false, err
	}
	defer s.users.leave()
	gone := s.damaged.gone.Load()
	if l, ok, err = s.load(stream); !pebble.IsCorruptionError(err) || s.config.ReadOnly {
		return l, ok, err
	}
	s.loadAll.Do(s.rememberAll)
	if s.salvager.replacedSince(gone) { // the damage may have affected only neighboring streams
		return s.load(stream)
	}
	return l, ok, err
}

// rememberAll loads all replicas that can be loaded, if the node is still starting. Replacing a damaged table needs
// their states, and the ends of their logs, in memory: see lastValues.
func (s *Store) rememberAll() {
	if s.batches.Load() > 0 {
		return
	}
	defer s.sectors.Mismatches.Remember()()
	ids, _ := s.Streams() // the node gets the same errors when it loads them
	for _, id := range ids {
		_, _, _ = s.load(id)
	}
}

func (s *Store) load(stream replication.StreamID) (l replication.Loaded, ok bool, err error) {
	state := func(value []byte) (err error) {
		ok = true
		l.State, err = format.DecodeState(stream, value)
		return err
	}
	err = s.getOf(stream, format.StateSpace, state)
	if err == nil {
		l.Commit, err = s.commitOf(stream)
	}
	if err == nil {
		l.Tail, err = s.tail(stream, &l.State, l.Commit)
	}
	found := l.Tail != nil || l.Commit > 0
	if err == nil && !ok && found { // the stream's first write may have happened in between
		err = s.getOf(stream, format.StateSpace, state)
	}
	if err == nil && !ok && found {
		err = &CorruptError{Stream: stream, Err: errors.New("there are entries, but no state")}
	}
	if err != nil || !ok {
		return replication.Loaded{}, false, err
	}
	if s.batches.Load() == 0 { // a later trim may have only hidden its entries
		s.trims.found(stream, l.State.First)
	}
	s.remember(stream, &l)
	return l, true, nil
}

// getOf calls the function decode with a stream's value in a key space, if there is one. An error of decode is
// reported as damage.
func (s *Store) getOf(stream replication.StreamID, space byte, decode func(value []byte) error) error {
	var damage error
	err := s.get(format.AppendStreamKey(nil, space, stream), func(value []byte) error {
		damage = decode(value)
		return nil
	})
	if damage != nil {
		return &CorruptError{Stream: stream, Err: damage}
	}
	if err != nil {
		return s.readError(stream, 0, err)
	}
	return nil
}

// readError returns the error to report when Pebble could not read an entry. An id of 0 stands for the stream's state.
func (s *Store) readError(stream replication.StreamID, id replication.EntryID, err error) error {
	if first := s.failure.first(); first != nil {
		return first // after a failure Pebble expects files that were never written
	}
	if err = revealed(err); pebble.IsCorruptionError(err) {
		return &CorruptError{Stream: stream, Entry: id, Err: err}
	}
	return fmt.Errorf("stream %d: %w", stream, err)
}

// tail returns the last entry of a stream, or nil if there is none. If the entry's data is damaged, tail returns the
// entry without data, provided that its chain follows from the entry before. That is worth doing because a replica
// that does not know the end of its log cannot take part at all, whereas a damaged entry can be fetched from other
// members.
func (s *Store) tail(stream replication.StreamID, st *replication.State, commit replication.EntryID) (tail *replication.Entry, err error) {
	c, err := s.readCursor(stream, 0, format.LastEntryID)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	var damage *CorruptError
	ok := c.last()
	if !ok && errors.As(c.err, &damage) {
		up, err := s.lastFromBelow(stream, commit)
		if err != nil {
			return nil, err
		}
		if up != nil {
			_ = c.it.Close() // its error is the same
			c, ok, damage = up, true, nil
		}
	}
	if ok {
		e := c.entry
		e.Data = bytes.Clone(e.Data)
		tail = &e
	} else if damage != nil {
		c.err, c.noData = nil, true
		if !c.last() {
			return nil, &CorruptError{Stream: stream, Err: fmt.Errorf("its last entry cannot be read: %w", damage.Err)}
		}
		e := c.entry
		tail = &e
	}
	if tail == nil {
		return nil, c.err
	}
	if before, ok := c.before(st); ok && before.Chain.Next(tail.Sum) != tail.Chain || !ok && damage != nil {
		return nil, &CorruptError{Stream: stream, Entry: tail.ID, Err: errors.New("the last entry does not follow from the one before")}
	}
	return tail, nil
}

// before returns the position of the entry before the cursor's; ok is false if it is not
// known.
func (c *cursor) before(st *replication.State) (at replication.Position, ok bool) {
	id := c.entry.ID - 1
	if at, _, ok = stateAt(st, id); ok {
		return at, true
	}
	ok = c.prev() && c.entry.ID == id
	c.err = nil // an error here only means that the position is not known
	return c.entry.Position(), ok
}
