package store

import (
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// lastValues holds the newest state and commit of one stream, in their stored encoding. The store keeps them in
// memory for all running replicas. If a damaged block held states or commits, they are rewritten from here: see
// valueCopier.
//
// nil means that there is no such value, and lostValue that it could not be read. A new state overwrites the memory of
// the previous one, so the field state may be read only while Store.writing is held.
type lastValues struct{ state, commit []byte }

// lostValue takes the place of a state or a commit that may have been lost with a damaged block. It marks the replica
// as damaged, like any value that does not match its checksum. Without it, the stream would look as if it had never
// been stored here, and its replica would start again without its promises. Drop removes a lostValue, and so does the
// next write of a replica that is still running.
//
// Earlier releases must not trust such a replica either, and they would ignore a new kind of record. So lostValue is
// simply an invalid value: their decoders refuse any value of less than nine bytes as damaged.
var lostValue = []byte{}

// remember keeps what Load has read of a stream. It does nothing after the store's first write, because the stream
// may have changed, or may have been dropped, since Load read it.
func (s *Store) remember(stream replication.StreamID, l *replication.Loaded) {
	if s.batches.Load() > 0 {
		return
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.batches.Load() > 0 {
		return
	}
	if _, err := s.valuesOf(stream); err != nil {
		return // the first write looks again
	}
	if _, known := s.extents[stream]; known { // from a replay
		return
	}
	e := extent{low: format.LastEntryID}
	if l.Tail != nil {
		e = extent{low: 1, high: l.Tail.ID} // entries below the first may be hidden: see package grace
	}
	s.extents[stream] = e
}

// valuesOf returns the last values of a stream that is about to be written. The first call looks them up, unless Load
// has already done so.
func (s *Store) valuesOf(stream replication.StreamID) (*lastValues, error) {
	if v, ok := s.values[stream]; ok {
		return v, nil
	}
	state, err := s.valueAt(format.AppendStreamKey(nil, format.StateSpace, stream))
	if err != nil {
		return nil, err
	}
	commit, err := s.valueAt(format.AppendStreamKey(nil, format.CommitSpace, stream))
	if err != nil {
		return nil, err
	}
	v := &lastValues{state: state, commit: commit}
	s.values[stream] = v
	return v, nil
}

func (s *Store) valueAt(key []byte) (value []byte, err error) {
	err = s.get(key, func(v []byte) error {
		value = append(lostValue, v...)
		return nil
	})
	if pebble.IsCorruptionError(err) {
		return lostValue, nil
	}
	return slices.Clip(value), err
}
