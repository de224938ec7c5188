package decide

import (
	"fmt"

	"github.com/walle-log/walle/cmd/walle/postgres/wal"
)

// Standby is a server that could be promoted.
type Standby struct {
	Name     string
	Replayed wal.Position
}

// farBehind is an amount of WAL whose replay takes longer than passing the claim on.
const farBehind = 32 << 20

// Yield reports whether a standby that has won the claim should leave it to another one. It does so only once for each
// timeline, since the other may be dead; yielded is the timeline of the last time. Any choice is safe (P4).
func Yield(s State, me Standby, others []Standby, yielded wal.Timeline) bool {
	if yielded == s.Timeline() {
		return false
	}
	if s.Successor != "" {
		return s.Successor != me.Name
	}
	for _, other := range others {
		if me.Replayed.Behind(other.Replayed) > farBehind {
			return true
		}
	}
	return false
}

// CaughtUp reports whether a standby has replayed every whole record in the stream (P4). lengthAt returns the length
// of the record that begins at a position.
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
