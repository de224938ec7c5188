package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"
	"path/filepath"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/client"
)

// store is the state machine. Most of its commands are Pebble batches, which is what Pebble's own log would hold.
//
// Each batch also stores its position in the log. A crash loses the memtables, and leaves the data as it was after
// some earlier batch, together with that batch's position. The replica then replays the log from there.
type store struct {
	db     *pebble.DB
	dir    string
	stream string
	prefix string // the prefix of all its keys, since partitions share the database
}

// The position sorts before the users' keys, which lie in [userStart, userEnd).
const (
	positionKey        = "applied"
	userStart, userEnd = "k", "l"
)

func (s *store) key(name string) []byte { return []byte(s.prefix + name) }

func openStore(dir string) (*store, error) {
	db, err := pebble.Open(dir, &pebble.Options{DisableWAL: true})
	return &store{db: db, dir: dir}, err
}

// commands has the store's commands by name. A new version may add names, but must not change or remove any.
var commands = map[string]func(*store, client.Command) (any, error){"batch": (*store).apply, "add": (*store).add}

// state describes the store to Replicate.
func (s *store) state() (client.State, error) {
	at, err := s.position(s.db)
	bound := map[string]func(client.Command) (any, error){}
	for name, command := range commands {
		bound[name] = func(c client.Command) (any, error) { return command(s, c) }
	}
	return client.State{Applied: at, Commands: bound, Snapshot: s.snapshot, Restore: s.restore}, err
}

func (s *store) position(from pebble.Reader) (at client.Position, err error) {
	value, closer, err := from.Get(s.key(positionKey))
	if errors.Is(err, pebble.ErrNotFound) {
		return at, nil
	} else if err != nil {
		return at, err
	}
	defer closer.Close()
	_, err = binary.Decode(value, binary.BigEndian, &at)
	return at, err
}

func encodePosition(at client.Position) []byte {
	encoded, _ := binary.Append(nil, binary.BigEndian, at) // fails only for types without a fixed size
	return encoded
}

func (s *store) apply(c client.Command) (any, error) {
	batch := s.db.NewBatch()
	defer batch.Close()
	if err := batch.SetRepr(bytes.Clone(c.Data)); err != nil { // Pebble reuses a batch's memory
		return nil, err
	}
	return nil, s.commit(batch, c.Position)
}

// add adds to the number in a key, which is 0 if the key is missing. The data is 8 bytes for the amount, and then the key.
// The result is the sum, or nil if the value is no number or would overflow. An error would stop the replica.
func (s *store) add(c client.Command) (any, error) {
	amount, key := int64(binary.BigEndian.Uint64(c.Data)), s.key(userStart+string(c.Data[8:]))
	text := "0"
	if value, closer, err := s.db.Get(key); err == nil {
		text = string(value)
		closer.Close()
	} else if !errors.Is(err, pebble.ErrNotFound) {
		return nil, err
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	number, err := strconv.ParseInt(text, 10, 64)
	sum := number + amount
	if overflows := (sum < number) != (amount < 0); err != nil || overflows {
		return nil, s.commit(batch, c.Position)
	}
	if err := batch.Set(key, strconv.AppendInt(nil, sum, 10), nil); err != nil {
		return nil, err
	}
	return sum, s.commit(batch, c.Position)
}

// commit stores the changes of a command together with its position.
func (s *store) commit(batch *pebble.Batch, at client.Position) error {
	if err := batch.Set(s.key(positionKey), encodePosition(at), nil); err != nil {
		return err
	}
	return batch.Commit(pebble.NoSync)
}

// A snapshot is a sequence of pairs, in the order of their keys.
type pair struct{ Key, Value []byte }

func (s *store) snapshot() (func(io.Writer) error, error) {
	moment := s.db.NewSnapshot()
	return func(w io.Writer) error { return errors.Join(s.writePairs(moment, w), moment.Close()) }, nil
}

func (s *store) writePairs(from pebble.Reader, w io.Writer) error {
	iter, err := from.NewIter(&pebble.IterOptions{LowerBound: s.key(userStart), UpperBound: s.key(userEnd)})
	if err != nil {
		return err
	}
	pairs := gob.NewEncoder(w)
	for ok := iter.First(); ok && err == nil; ok = iter.Next() {
		err = pairs.Encode(pair{iter.Key(), iter.Value()})
	}
	return errors.Join(err, iter.Close())
}

// restore writes the snapshot as one table and ingests it, so neither a reader nor a crash sees half of it.
func (s *store) restore(at client.Position, r io.Reader) error {
	path := filepath.Join(s.dir, "restoring"+s.prefix)
	file, err := vfs.Default.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	opts := sstable.WriterOptions{TableFormat: s.db.TableFormat()}
	table := sstable.NewWriter(objstorageprovider.NewFileWritable(file), opts)
	if err := errors.Join(s.fillTable(table, at, r), table.Close()); err != nil {
		return err
	}
	return s.db.Ingest(context.Background(), []string{path})
}

func (s *store) fillTable(table *sstable.Writer, at client.Position, r io.Reader) error {
	// The deletion hides only older keys, not those in the same table.
	err := errors.Join(table.Set(s.key(positionKey), encodePosition(at)), table.DeleteRange(s.key(userStart), s.key(userEnd)))
	for pairs := gob.NewDecoder(r); err == nil; {
		var p pair
		if err = pairs.Decode(&p); err == io.EOF {
			return nil
		} else if err == nil {
			err = table.Set(p.Key, p.Value)
		}
	}
	return err
}
