package clock

import (
	"context"
	"time"

	"github.com/walle-log/walle/internal/rpc"
)

// readTimeout limits the wait for an answer. So a reading is exact to half of it.
const readTimeout = time.Second

// ServeCall answers rpc.Clock with the machine's time, the agreed time if the node knows one, and 1 if the node is steady.
// A node that is not, and distrusts a jump, sends 0, the former time, the new time, and the nanoseconds that are left.
// Older releases send and read only the first two words.
func (c *Clock) ServeCall(context.Context, []byte) ([]byte, error) {
	times := []uint64{uint64(c.cfg.Machine.Wall())}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.Now()
	if c.known {
		times = append(times, uint64(c.agreed.wall(now)))
	}
	if c.known && c.isSteadyLocked() {
		times = append(times, 1)
	} else if j := c.jump; c.distrustsLocked() {
		times = append(times, 0, uint64(j.from.wall(now)), uint64(j.to.wall(now)), uint64(j.until.Sub(now)))
	}
	return rpc.Encode(times...), nil
}

// reading is the answer of a peer.
type reading struct {
	peer    string
	machine origin
	agreed  origin
	known   bool  // agreed is set
	steady  bool  // see jump.go
	jump    *jump // that the peer distrusts; nil if it is steady
}

func (c *Clock) read(ctx context.Context, p Peer) (r reading, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	asked := c.Now()
	answer, err := c.cfg.Call(ctx, p.ID, rpc.Clock, nil)
	if err != nil { // an older release has only this method, and the first release has neither
		answer, err = c.cfg.Call(ctx, p.ID, rpc.Wall, nil)
	}
	took := c.Now().Sub(asked)
	times := rpc.Decode[uint64](answer)
	if err != nil || len(times) == 0 || took > readTimeout { // the process may have been paused
		return reading{}, false
	}
	at := asked.Add(took / 2)
	r = reading{peer: p.Name, machine: originOf(int64(times[0]), at), steady: len(times) > 2 && times[2] == 1}
	if r.known = len(times) > 1; r.known {
		r.agreed = originOf(int64(times[1]), at)
	}
	if len(times) > 5 {
		from, to := originOf(int64(times[3]), at), originOf(int64(times[4]), at)
		r.jump = &jump{from: from, to: to, until: at.Add(time.Duration(times[5])), taken: r.agreed.agrees(to)}
	}
	return r, true
}
