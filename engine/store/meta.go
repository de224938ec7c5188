package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/format"
)

// ownerRecord is the name of the meta record that binds the database to its directory.
const ownerRecord = "node"

// checkOwner returns an error if the database and the directory's stamp name different nodes.
func (s *Store) checkOwner() error {
	want := binary.LittleEndian.AppendUint64(nil, uint64(s.Identity().NodeID))
	got, ok, err := s.getMeta(ownerRecord)
	if err != nil {
		return err
	}
	if !ok && s.dir.Created() {
		return s.dir.Refuse(datadir.Damaged, fmt.Errorf("%s does not name its node: its beginning is lost", datadir.DatabaseName))
	}
	if ok && !bytes.Equal(got, want) {
		return s.dir.Refuse(datadir.Foreign, fmt.Errorf("%s belongs to node %x, the directory to node %x", datadir.DatabaseName, got, want))
	}
	if s.dir.Created() {
		return nil
	}
	if err := s.db.Set(format.AppendMetaKey(nil, ownerRecord), want, pebble.NoSync); err != nil {
		return err
	}
	if err := s.flush(); err != nil {
		return err
	}
	if err := s.dir.SetCreated(); err != nil {
		return s.dir.Refuse(datadir.Unusable, err)
	}
	return nil
}

// Meta returns a record that SetMeta stored.
func (s *Store) Meta(name string) (value []byte, ok bool, err error) {
	if err := s.enter(); err != nil {
		return nil, false, err
	}
	defer s.users.leave()
	return s.getMeta("user/" + name)
}

// Damaged returns the error for a directory in whose records the caller has found damage.
func (s *Store) Damaged(err error) error { return s.dir.Refuse(datadir.Damaged, err) }

// SetMeta stores a small record of the node, and returns once it is durable.
func (s *Store) SetMeta(name string, value []byte) error {
	return s.setRecord(&format.Change{Kind: format.SetRecord, Name: "user/" + name, Value: value})
}

// RefreshMeta is like SetMeta for a record that is replaced all the time. It saves a write to the disk, because it does
// not ask the store to record soon how far the journal is synced. In return, damage to the new value can look like a
// torn write for about a second longer (seal.go).
func (s *Store) RefreshMeta(name string, value []byte) error {
	return s.setRecord(&format.Change{Kind: format.SetRecord, Name: "user/" + name, Value: value, Refresh: true})
}

func (s *Store) getMeta(name string) (value []byte, ok bool, err error) {
	err = s.get(format.AppendMetaKey(nil, name), func(v []byte) error {
		value, ok = append([]byte(nil), v...), true
		return nil
	})
	if pebble.IsCorruptionError(err) {
		err = s.dir.Refuse(datadir.Damaged, fmt.Errorf("the node's record %q: %s", name, firstLine(err)))
	}
	return value, ok, err
}

func (s *Store) setRecord(c *format.Change) error {
	p, err := s.submit(c, true)
	if err != nil {
		return err
	}
	return p.Wait()
}
