package clock

import (
	"context"
	"encoding/binary"
	"time"
)

// Method asks a node for its machine's clock, and for the time of the majority if it has ever learned that. Both are in µs since 1970:
//
//	request  |      answer  | machine 8 | [majority 8] |
const Method = "clock/read"

// methodOlder is how the engine of an older release tells its machine's clock. The first release knows neither method.
const methodOlder = "engine/wall"

// readTimeout limits the wait for an answer. So a reading is exact to half of it.
const readTimeout = time.Second

// Serve answers Method.
func (c *Clock) Serve() []byte {
	answer := binary.BigEndian.AppendUint64(nil, uint64(c.cfg.Machine.Wall()))
	if agreed, ok := c.majority(); ok {
		answer = binary.BigEndian.AppendUint64(answer, uint64(agreed.wall(c.Now())))
	}
	return answer
}

// reading is the answer of a peer.
type reading struct {
	peer    string
	machine origin
	agreed  origin
	known   bool // agreed is set
}

func (c *Clock) read(ctx context.Context, p Peer) (r reading, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	asked := c.Now()
	answer, err := c.cfg.Call(ctx, p.ID, Method, nil)
	if err != nil {
		answer, err = c.cfg.Call(ctx, p.ID, methodOlder, nil)
	}
	took := c.Now().Sub(asked)
	if err != nil || len(answer) < 8 || took > readTimeout { // the process may have been paused
		return reading{}, false
	}
	at := asked.Add(took / 2)
	r = reading{peer: p.Name, machine: originOf(int64(binary.BigEndian.Uint64(answer)), at)}
	if r.known = len(answer) >= 16; r.known {
		r.agreed = originOf(int64(binary.BigEndian.Uint64(answer[8:])), at)
	}
	return r, true
}
