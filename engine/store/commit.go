package store

import (
	"cmp"
	"fmt"

	"github.com/walle-log/walle/internal/codec"
	"github.com/walle-log/walle/replication"
)

const commitVersion = 1

// commitValue is the value at a stream's key in the commit space.
type commitValue struct {
	commit replication.EntryID
	// end is the last entry that Pebble has of the stream, or unknownEnd. A table that cannot be opened no longer
	// says which streams it had. Without end, every log within its bounds might have ended in it.
	end replication.EntryID
}

// unknownEnd is left out of the value. Release 0.3 can read only that form.
const unknownEnd = lastEntryID

func encodeCommit(stream replication.StreamID, v commitValue) []byte {
	b := appendWord(append(make([]byte, 0, 1+2*8+sealSize), commitVersion), v.commit)
	if v.end != unknownEnd {
		b = appendWord(b, v.end)
	}
	return appendSeal(b, stream)
}

func decodeCommit(stream replication.StreamID, value []byte) (commitValue, error) {
	v := commitValue{end: unknownEnd}
	body, err := checkSeal(stream, value, commitVersion)
	if err != nil {
		return v, err
	}
	if len(body) != 8 && len(body) != 2*8 {
		return v, fmt.Errorf("commit of %d bytes", len(body))
	}
	f := codec.NewDecoder(body)
	v.commit = word[replication.EntryID](&f)
	if f.More() {
		v.end = word[replication.EntryID](&f)
	}
	return v, nil
}

// storedCommit returns the value that Pebble has.
func (s *Store) storedCommit(stream replication.StreamID) (commitValue, error) {
	v := commitValue{end: unknownEnd}
	err := s.getOf(stream, commitSpace, func(value []byte) (err error) {
		v, err = decodeCommit(stream, value)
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
	return v.commit, err
}

// setCommit brings the value up to date, after the entries of w have been added.
func (f *filling) setCommit(w *replication.Write, last *lastValues) error {
	old := commitValue{end: unknownEnd}
	if last.commit != nil {
		var err error
		old, err = decodeCommit(w.Stream, last.commit)
		if err != nil && w.Commit == 0 { // the replica must stay damaged
			return nil
		}
	}
	v := commitValue{commit: cmp.Or(w.Commit, old.commit), end: unknownEnd}
	if e, known := f.store.extents[w.Stream]; known && f.store.logs.Discard.Load() { // the journal has begun
		v.end = e.high
	} else if len(w.Entries) == 0 && !w.Truncate {
		v.end = old.end
	}
	if v == old && w.Commit == 0 {
		return nil
	}
	last.commit = encodeCommit(w.Stream, v)
	return f.batch.Set(appendStreamKey(nil, commitSpace, w.Stream), last.commit, nil)
}
