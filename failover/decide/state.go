// Package decide makes the decisions of walle postgres: what becomes of a data directory, who is promoted, where
// WAL continues, and what may be trimmed. Its functions are pure. P1 to P12 are the rules in
// docs/internals/postgres.md.
//
// The stream is the WALLE stream that holds the database's WAL, and the supervisor is the walle postgres process
// that runs one PostgreSQL server. The feed is the part of the supervisor that serves the stream's WAL to a
// standby. A Seal shows whether anyone else has run PostgreSQL in a data directory.
//
// To test it: go test ./failover/decide
package decide

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/failover/wal"
)

// Database is what all servers of one database have in common.
type Database struct {
	SystemID    uint64          `json:"system_identifier,string"`
	Major       int             `json:"major_version"`
	SegmentSize wal.SegmentSize `json:"segment_size"`
}

// State describes a database as of one entry of its stream. The zero State is that of an empty stream.
type State struct {
	Database
	History   wal.History  `json:"history"`
	End       wal.Position `json:"-"`                   // the end of the WAL; it may be inside a record
	Reserved  wal.Timeline `json:"reserved"`            // the greatest timeline number that any server may have used
	Primary   string       `json:"primary"`             // host:port of the server that began the last timeline
	Successor string       `json:"successor,omitempty"` // the name of the server to which Primary has handed over
	Pinned    string       `json:"pinned,omitempty"`    // while failovers are paused, the only server that may be promoted
	Backups   []Backup     `json:"backups"`             // oldest first
	Upload    Upload       `json:"upload,omitzero"`
	Keeper    Keeper       `json:"keeper,omitzero"`
}

// Empty reports whether the database has yet to be created.
func (s State) Empty() bool { return len(s.History) == 0 }

// Timeline returns the current timeline.
func (s State) Timeline() wal.Timeline { return s.History.Last().Timeline }

// EndOf returns where the valid WAL of a timeline ends, or zero if the timeline is not part of the history.
func (s State) EndOf(t wal.Timeline) wal.Position {
	if t == s.Timeline() {
		return s.End
	}
	next, _ := s.History.After(t)
	return next.Begin
}

// Durable returns the position up to which commits may be acknowledged (P1). It is zero until the first base
// backup, because WAL alone cannot restore a database.
func (s State) Durable() wal.Position {
	if len(s.Backups) == 0 {
		return 0
	}
	return s.End
}

// Admits reports whether a server may be promoted. It is false only if failovers are paused in favor of another
// server.
func (s State) Admits(name string) bool { return s.Pinned == "" || s.Pinned == name }

// HandOver returns the state in which the primary steps down in favor of successor, or of any server if that is
// "". If failovers are paused they stay paused, and a named successor becomes the pinned server.
func (s State) HandOver(successor string) State {
	s.Successor = successor
	if s.Pinned != "" && successor != "" {
		s.Pinned = successor
	}
	return s
}

// Reserve returns the state with a new timeline number reserved for the next promotion (P5).
func (s State) Reserve() State {
	s.Reserved = max(s.Reserved, s.Timeline()) + 1
	return s
}

// Branch returns the state after a promotion. The parameter replayed is the end of the stream's last whole record, and
// the parameter written is the history that the promoted server has written. Branch fails unless the new timeline
// begins exactly at the end of that record (P4).
func (s State) Branch(replayed wal.Position, written wal.History) (State, error) {
	want := append(slices.Clone(s.History), wal.Branch{Timeline: s.Reserved, Begin: replayed})
	if s.Reserved <= s.Timeline() || !slices.Equal(written, want) {
		return State{}, fmt.Errorf("the promoted server has the history %v instead of %v", written, want)
	}
	s.History, s.End, s.Successor = want, replayed, ""
	return s, nil
}

// Continue returns the part of an entry's WAL that a reader needs, given the next position that it will read. It
// leaves out any WAL beyond the end of the entry's timeline. Such WAL is the beginning of a record that was never
// completed.
func Continue(h wal.History, next wal.Position, t wal.Timeline, start wal.Position, data []byte) ([]byte, error) {
	end := start + wal.Position(len(data))
	if branch, ended := h.After(t); ended {
		end = min(end, branch.Begin)
	}
	switch {
	case end <= max(start, next):
		return nil, nil
	case start > next:
		return nil, fmt.Errorf("the WAL from %s to %s is missing", next, start)
	}
	return data[next-start : end-start], nil
}
