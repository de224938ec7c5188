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
	error   time.Duration // machine may be wrong by so much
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
	r = reading{peer: p.Name, machine: originOf(int64(times[0]), at), error: took / 2, steady: len(times) > 2 && times[2] == 1}
	if r.known = len(times) > 1; r.known {
		r.agreed = originOf(int64(times[1]), at)
	}
	if len(times) > 5 {
		from, to := originOf(int64(times[3]), at), originOf(int64(times[4]), at)
		r.jump = &jump{from: from, to: to, until: at.Add(time.Duration(times[5])), taken: r.agreed.agrees(to)}
	}
	return r, true
}

// skewOf returns by how much the clocks that date entries surely differ. Those that disagree with the majority are
// corrected, and do not count.
func skewOf(readings []reading, majority origin) time.Duration {
	latest, earliest := -Tolerance, Tolerance
	for _, r := range readings {
		if offset := r.machine.since(majority); r.machine.agrees(majority) {
			latest, earliest = max(latest, offset-r.error), min(earliest, offset+r.error)
		}
	}
	return max(0, latest-earliest)
}

// Skew is by how much the nodes' times of day differed at the last comparison, beyond the error of the measurement.
func (c *Clock) Skew() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skew
}
