package session

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// steadyPause is a time between two appends of a session beside which a short wait for other appends does not matter.
const steadyPause = 25 * time.Millisecond

// cadence finds out which appends of a session are Steady: see node.AppendOptions.
type cadence struct {
	// moreInput says that the current message was not the last one received. While a statement runs, the reader
	// belongs to the watch and cannot be asked.
	moreInput bool

	stream replication.StreamID // of the last append
	at     time.Time            // when its statement arrived
}

// steady notes an append. It is Steady if the session appends rarely, or pipelines appends to several streams.
func (c *cadence) steady(stream replication.StreamID, at time.Time, pipelined bool) bool {
	steady := at.Sub(c.at) >= steadyPause || pipelined && stream != c.stream
	c.stream, c.at = stream, at
	return steady
}
