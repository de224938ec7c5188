package session

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/gather"
	"github.com/walle-log/walle/replication"
)

// cadence measures how long the client pauses between the answer to one append and its next append. Package gather
// needs that to decide whether a batch should wait for this session.
type cadence struct {
	stream replication.StreamID // the stream of the last append
	at     time.Time            // when its statement arrived
	took   atomic.Int64         // how long that append has waited for its answer, in nanoseconds; negative until then
	paused gather.Pause         // the client's pause before that append
}

// next notes an append, and returns the longer of the last two pauses, or 0 if either is unknown. One short pause does
// not predict another: a random arrival can follow closely by chance, and a worker asks for a job at once, but takes
// long to acknowledge it.
//
// A client that pipelines its appends makes no pause. A pause between appends to different streams does not count,
// because the streams may be on different shards.
func (c *cadence) next(stream replication.StreamID, at time.Time) gather.Pause {
	took := time.Duration(c.took.Swap(-1))
	before, pause := c.paused, at.Sub(c.at)-took
	c.paused = 0
	if stream == c.stream && took >= 0 && pause >= 0 {
		c.paused = gather.Pause(max(pause, 1))
	}
	c.stream, c.at = stream, at
	if before == 0 || c.paused == 0 {
		return 0
	}
	return max(before, c.paused)
}

// answered notes how long an append took. Any goroutine may call it.
func (c *cadence) answered(took time.Duration) { c.took.Store(int64(took)) }

// BeginCall returns the session's pause before a call to the dispatcher of a consumer. Call the returned function when
// the dispatcher has answered.
func (s *Session) BeginCall(log replication.StreamID) (pause gather.Pause, end func()) {
	return s.cadence.next(log, s.tx.statementAt), func() { s.cadence.answered(time.Since(s.tx.statementAt)) }
}
