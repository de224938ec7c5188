package decide

import "github.com/walle-log/walle/failover/wal"

// Replay is one observation of a standby's replay, called a look. The supervisor takes one each second.
type Replay struct {
	Position wal.Position
	// Stands means that the replay has not moved since the previous look, and is not at the stream's last whole
	// record.
	Stands         bool
	AtEnd          bool  // the replay has not moved, and is at the stream's last whole record
	Busy           bool  // the replay is paused, or waits for something other than WAL
	Full           bool  // its disk is full
	Opened, Closed int64 // how many connections for WAL the standby has opened and closed so far
}

// Stall summarizes the observations (looks) since a replay last moved (P11). It counts looks instead of measuring
// time, because the supervisor itself may have been paused or cut off.
type Stall struct {
	Last           Replay
	looks, hangUps int
}

const (
	maxLooks   = 60 // a minute, which is above the default of max_standby_streaming_delay
	maxHangUps = 10 // a single hang-up is normal: the standby then fetches a damaged local copy again
)

// Next returns the stall after another look. A standby that finds a record invalid hangs up. It then connects again,
// or keeps reading the files that it has received.
func (s Stall) Next(r Replay) Stall {
	if !r.Stands {
		return Stall{Last: r}
	}
	if !r.Busy && !r.Full && r.Closed > 0 && (r.Closed > s.Last.Closed || r.Closed == r.Opened) {
		s.hangUps++
	}
	s.Last, s.looks = r, s.looks+1
	return s
}

// Lasts reports whether the stall has lasted so long that the standby no longer counts as healthy.
func (s Stall) Lasts() bool { return s.looks >= maxLooks }

// Rejects reports whether the standby will never accept the stream's WAL.
func (s Stall) Rejects() bool { return s.hangUps >= maxHangUps }
