package history

import (
	"maps"
	"slices"

	"github.com/anishathalye/porcupine"
)

// A Row is the key and the version of an entry.
type Row struct {
	Key     string
	Version int64
}

// A Lookup is a key's current version, as reported by a linearizable read or by a refused append.
type Lookup struct {
	Span
	Who string
	Row
	Refused int64 // the version that the append gave; 0 for a read
}

// ObserveRow records the key and version that a client saw in an entry.
func (s *Stream) ObserveRow(id int64, row Row) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for int64(len(s.rows)) < id {
		s.rows = append(s.rows, Row{})
	}
	if was := s.rows[id-1]; was != row && was != (Row{}) {
		s.complainLocked("entry %d is %v, but was %v", id, row, was)
	}
	s.rows[id-1] = row
}

// LookedUp records a key's current version.
func (s *Stream) LookedUp(l Lookup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups = append(s.lookups, l)
}

// checkSessions finds appends that have overtaken an earlier append of their session. A session's attempts are
// recorded in the order in which they were sent. If a group was tried several times, only an acknowledged try is known
// to be the one in the log, so the others are skipped.
func (s *Stream) checkSessions(where map[uint64]int64) {
	tries := map[uint64]int{}
	for _, a := range s.attempts {
		tries[a.Digests[0]]++
	}
	last := map[int64]int64{} // by session
	for _, a := range s.attempts {
		id, there := where[a.Digests[0]]
		if a.Session == 0 || !there || a.Outcome != Applied && tries[a.Digests[0]] > 1 {
			continue
		}
		if id < last[a.Session] {
			s.complainLocked("%s sent entry %d%s, after entry %d in the same session",
				a.Who, id, at(a.Call), last[a.Session])
		}
		last[a.Session] = id
	}
}

// checkVersions checks a stream with a key. ops are the stream's operations.
func (s *Stream) checkVersions(where map[uint64]int64, ops []operation) {
	if !slices.ContainsFunc(s.attempts, func(a Attempt) bool { return a.Key != "" }) {
		return
	}
	if len(s.rows) != len(s.entries) {
		s.complainLocked("the versions of %d entries are known, but there are %d", len(s.rows), len(s.entries))
		return
	}
	s.checkCounting()
	s.checkRows(where)
	for _, l := range s.lookups {
		if l.Refused == l.Version+1 {
			s.complainLocked("%s was refused version %d of %s%s, which was the next one",
				l.Who, l.Refused, l.Key, at(l.Return))
		}
	}
	s.checkKeys(ops)
}

// checkCounting finds keys whose versions are not 1, 2, 3, … in the log.
func (s *Stream) checkCounting() {
	current := map[string]int64{}
	for i, row := range s.rows {
		if row.Version != current[row.Key]+1 {
			s.complainLocked("entry %d is version %d of %s, after version %d", i+1, row.Version, row.Key, current[row.Key])
		}
		current[row.Key] = row.Version
	}
}

// checkRows finds entries whose key or version differs from what their client supplied, or was told.
func (s *Stream) checkRows(where map[uint64]int64) {
	for _, a := range s.attempts {
		id, there := where[a.Digests[0]]
		if !there {
			continue
		}
		row := s.rows[id-1]
		if row.Key != a.Key || a.Expected != 0 && a.Expected != row.Version || a.Version != 0 && a.Version != row.Version {
			s.complainLocked("entry %d is version %d of %s, but %s gave version %d of %s, and was told %d (0: none)",
				id, row.Version, row.Key, a.Who, a.Expected, a.Key, a.Version)
		}
	}
}

// A transition is an operation that finds a key at one version, and leaves it at another.
type transition struct{ from, to int64 }

// checkKeys gives the operations of each key to porcupine. The model's state is the version.
func (s *Stream) checkKeys(ops []operation) {
	byKey := map[string][]porcupine.Operation{}
	add := func(key string, span Span, t transition) {
		byKey[key] = append(byKey[key], porcupine.Operation{Input: t, Call: int64(span.Call), Return: int64(span.Return)})
	}
	for _, op := range ops {
		if op.kind == appending {
			row := s.rows[op.first-1]
			add(row.Key, op.Span, transition{row.Version - 1, row.Version + op.tail - op.first})
		}
	}
	for _, l := range s.lookups {
		add(l.Key, l.Span, transition{l.Version, l.Version})
	}
	model := porcupine.Model{
		Init: func() any { return int64(0) },
		Step: func(version, input, _ any) (bool, any) {
			t := input.(transition)
			return version == t.from, t.to
		},
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if err := linearize(model, byKey[key]); err != nil {
			s.complainLocked("the %d operations with key %s %v", len(byKey[key]), key, err)
			return // stop here, because each other key might take as long
		}
	}
}
