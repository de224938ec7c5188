package store

import (
	"errors"

	"github.com/walle-log/walle/replication"
)

// SeekTime returns the first entry of from..to that was appended at or after wall; ok is
// false if there is none. AppendedAt never falls along a stream. Missing entries are skipped.
// A damaged one is an error, since streams are trimmed by the result.
func (s *Store) SeekTime(stream replication.StreamID, from, to replication.EntryID, wall int64) (id replication.EntryID, ok bool, err error) {
	if err := s.enter(); err != nil {
		return 0, false, err
	}
	defer s.users.leave()
	c, err := s.newCursor(s.db, stream, from, to)
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, c.close()) }()

	if !c.last() || c.entry.AppendedAt < wall {
		return 0, false, c.err
	}
	late := c.sighting()
	if !c.first() {
		return 0, false, c.err
	}
	if c.entry.AppendedAt < wall {
		search := newTimeSearch(wall, c.sighting(), late)
		for !search.over() {
			id := search.guess()
			if !c.seek(id) {
				return 0, false, c.err
			}
			search.saw(id, c.sighting())
		}
		if !c.seek(search.late.id) {
			return 0, false, c.err
		}
	}
	return c.entry.ID, true, nil
}

func (c *cursor) sighting() sighting { return sighting{c.entry.ID, c.entry.AppendedAt} }
