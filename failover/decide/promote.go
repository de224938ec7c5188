package decide

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/failover/wal"
)

// Standby is a server that follows the stream.
type Standby struct {
	Name     string
	Priority int // the greatest is preferred, and zero never leads
	Replayed wal.Position
	AtEnd    bool // it has replayed the last whole record, even if a long incomplete record follows
	NoLogin  bool // the supervisor could not connect as its synchronous standby
	Rejects  bool // see Stall.Rejects
}

// farBehind is an amount of WAL whose replay takes longer than passing the claim to another standby.
const farBehind = 32 << 20

// Obstacle is why a standby cannot take over.
type Obstacle string

// The obstacles.
const (
	NeverLeads Obstacle = "its priority is 0"
	NoLogin    Obstacle = "the supervisor cannot connect to it"
	RejectsWAL Obstacle = "it rejects the stream's WAL"
	FarBehind  Obstacle = "it is far behind"
)

// Obstacle returns what keeps the standby from campaigning, or "". A standby that is far behind does not campaign. It
// can replay without the claim, and another server may get near the end first.
func (me Standby) Obstacle(s State) Obstacle {
	switch {
	case me.Priority == 0:
		return NeverLeads
	case me.NoLogin:
		return NoLogin
	case me.Rejects:
		return RejectsWAL
	case me.Replayed.Behind(s.End) > farBehind && !me.AtEnd:
		return FarBehind
	}
	return ""
}

// Overtaken reports whether a standby whose replay is taking long should give up the claim to one that has replayed
// more. The parameter others lists only the standbys that are ready.
func Overtaken(s State, me Standby, others []Standby) bool {
	ahead := func(other Standby) bool { return other.Replayed > me.Replayed && s.Admits(other.Name) }
	return s.Successor != me.Name && slices.ContainsFunc(others, ahead)
}

// Yields remembers the servers to which a standby has left the claim, and the last timeline on which it did so for
// each.
type Yields map[string]wal.Timeline

// Yield reports whether a standby that has won the claim should leave it to a better standby, and records the decision.
// Each better server gets only one chance on a timeline, because it may be dead. While failovers are paused, only the
// server in State.Pinned keeps the claim. Any choice is safe (P4).
func (y Yields) Yield(s State, me Standby, others []Standby) bool {
	if s.Pinned != "" {
		return s.Pinned != me.Name
	}
	for _, name := range preferred(s, me, others) {
		if y[name] != s.Timeline() {
			y[name] = s.Timeline()
			return true
		}
	}
	return false
}

// preferred names the servers that are a better choice for primary than this standby.
func preferred(s State, me Standby, others []Standby) (names []string) {
	if s.Successor == me.Name {
		return nil
	}
	if s.Successor != "" {
		names = append(names, s.Successor)
	}
	for _, other := range others {
		if other.Priority > me.Priority || me.Replayed.Behind(other.Replayed) > farBehind {
			names = append(names, other.Name)
		}
	}
	return names
}

// CaughtUp reports whether a standby has replayed every whole record in the stream (P4). The function lengthAt returns
// the length of the record that begins at a position.
func CaughtUp(s State, replayed wal.Position, lengthAt func(wal.Position) (uint32, error)) (bool, error) {
	next := s.SegmentSize.SkipHeader(replayed)
	switch {
	case replayed == s.SegmentSize.RoundUp(s.End): // the last record may have closed its segment
		return true, nil
	case replayed > s.End:
		return false, fmt.Errorf("the server has replayed up to %s, but the stream ends at %s", replayed, s.End)
	case replayed <= s.History.Last().Begin: // a timeline begins with a whole record
		return false, nil
	case next+4 > s.End:
		return true, nil
	}
	length, err := lengthAt(next)
	return err == nil && s.SegmentSize.RecordEnd(next, length) > s.End, err
}
