package store

import (
	"cmp"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// storedCommit returns the commit value that Pebble has. A newer commit may still be in memory: see openPacks.
func (s *Store) storedCommit(stream replication.StreamID) (format.CommitValue, error) {
	v := format.CommitValue{End: format.UnknownEnd}
	err := s.getOf(stream, format.CommitSpace, func(value []byte) (err error) {
		v, err = format.DecodeCommit(stream, value)
		return err
	})
	return v, err
}

// commitOf returns the commit that was applied last; 0 if there is none.
func (s *Store) commitOf(stream replication.StreamID) (replication.EntryID, error) {
	if commit := s.open.commitOf(stream); commit != 0 {
		return commit, nil
	}
	v, err := s.storedCommit(stream)
	return v.Commit, err
}

// setCommit updates the stream's commit value, which also records where the log ends. The entries of w must have been
// added already.
func (f *filling) setCommit(w *replication.Write, last *lastValues) error {
	old := format.CommitValue{End: format.UnknownEnd}
	if last.commit != nil {
		var err error
		old, err = format.DecodeCommit(w.Stream, last.commit)
		if err != nil && w.Commit == 0 { // the replica must stay damaged
			return nil
		}
	}
	v := format.CommitValue{Commit: cmp.Or(w.Commit, old.Commit), End: format.UnknownEnd}
	if e, known := f.store.extents[w.Stream]; known {
		v.End = e.high
	} else if len(w.Entries) == 0 && !w.Truncate {
		v.End = old.End
	}
	if v == old && w.Commit == 0 {
		return nil
	}
	last.commit = format.EncodeCommit(w.Stream, v)
	return f.batch.Set(format.AppendStreamKey(nil, format.CommitSpace, w.Stream), last.commit, nil)
}
