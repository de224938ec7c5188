// Package clock gives a node the time of day on which a majority of the cluster's nodes agree.
//
// No entry's time is lower than that of the one before, and retention deletes by these times. So one append from
// a machine that is ten years ahead would date all later entries, and the entries of one that is behind would be
// trimmed at once. Nodes therefore compare their clocks: see Clock.Run. A node uses its own clock as long as that
// is within Tolerance of the majority's. Otherwise it uses the majority's time.
//
// Between comparisons the majority's time goes on with the monotonic clock. So a jump of the machine's clock is
// corrected from the first reading on, and the node keeps the time while no majority can be reached. jump.go deals with
// a jump of all clocks.
//
// This is no replacement for NTP, and leases do not depend on it.
package clock

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Tolerance is how far two clocks may be apart and still agree.
const Tolerance = time.Minute

// IsFuture reports whether t is further ahead of now than the clocks of two nodes that agree with a third can differ.
func IsFuture(t, now time.Time) bool { return t.Sub(now) > 2*Tolerance }

// Config configures a Clock. All fields but Hold are required.
type Config struct {
	Machine node.Clock
	Peers   func() []Peer          // all other nodes of the cluster
	Links   func() <-chan struct{} // closed when a peer connects or disconnects
	Call    func(ctx context.Context, to replication.NodeID, method string, body []byte) ([]byte, error)
	Logger  *slog.Logger
	Hold    time.Duration // for how long a jump of the majority's clocks is not trusted; 0 trusts it at once
}

// Peer is another node.
type Peer struct {
	ID        replication.NodeID
	Name      string
	Connected bool
}

// Clock is a node.Clock whose time of day is that of the majority. Any goroutine may call it.
type Clock struct {
	cfg     Config
	started replication.Time
	recent  atomic.Pointer[correction] // nil if it must be computed again; stored with mu held
	jumped  chan struct{}              // makes Run compare at once

	comparing sync.Mutex    // held during a comparison; guards said
	begun     atomic.Uint64 // how many comparisons have begun
	said      verdict       // what was logged last

	mu      sync.Mutex // guards below
	agreed  origin     // of the majority, when there last was one
	known   bool       // agreed is set
	wrong   bool       // the machine's clock was beyond Tolerance at the last look
	jump    *jump      // nil unless the majority's clock has jumped
	offsets map[string]time.Duration
	skew    time.Duration
}

// origin stands for a clock: it is what that clock showed when this node's monotonic clock was 0, in µs since 1970.
// Unlike a reading it does not age.
type origin int64

func originOf(wall int64, at replication.Time) origin {
	return origin(wall - time.Duration(at).Microseconds())
}

func (o origin) wall(at replication.Time) int64 { return int64(o) + time.Duration(at).Microseconds() }

func (o origin) since(other origin) time.Duration {
	return time.UnixMicro(int64(o)).Sub(time.UnixMicro(int64(other)))
}

func (o origin) agrees(other origin) bool {
	return max(o-other, other-o) <= origin(Tolerance.Microseconds())
}

// correction is what to add to readings of the machine's clock shortly after at. Both are in µs.
type correction struct{ at, add int64 }

// correctionLife is for how long a correction is used, by the machine's clock. That saves appends a reading of the
// monotonic clock. A jump that matters leaves this window.
const correctionLife = time.Second

// New returns a clock that shows the machine's time until the first comparison.
func New(cfg Config) *Clock {
	return &Clock{cfg: cfg, started: cfg.Machine.Now(), jumped: make(chan struct{}, 1)}
}

// Now reads the machine's monotonic clock.
func (c *Clock) Now() replication.Time { return c.cfg.Machine.Now() }

// Wall is the time of day in µs since 1970.
func (c *Clock) Wall() int64 { return c.Correct(c.cfg.Machine.Wall()) }

// Correct returns the time of day for a reading of the machine's clock that was just taken.
func (c *Clock) Correct(wall int64) int64 {
	if r := c.recent.Load(); r != nil && r.at <= wall && wall < r.at+correctionLife.Microseconds() {
		return wall + r.add
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.correctLocked(wall)
}

func (c *Clock) correctLocked(wall int64) int64 {
	r, own := &correction{at: wall}, originOf(wall, c.Now())
	wrong := c.known && !own.agrees(c.agreed)
	if wrong {
		r.add = int64(c.agreed - own)
	}
	if wrong != c.wrong { // all clocks may have been set
		select {
		case c.jumped <- struct{}{}:
		default:
		}
	}
	c.wrong = wrong
	c.recent.Store(r)
	return wall + r.add
}

// Correction is what the node adds to the machine's clock; 0 while that is within Tolerance.
func (c *Clock) Correction() time.Duration {
	wall := c.cfg.Machine.Wall()
	return time.Duration(c.Correct(wall)-wall) * time.Microsecond
}

// Offsets returns how far the clocks of the peers that answered the last comparison are ahead of this machine's, by
// their names. The caller must not change the map.
func (c *Clock) Offsets() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.offsets
}

// Doubt is how far Wall may be ahead. Until the node knows the majority's time, any of the clocks that answered the last
// comparison may be the right one. After a jump, either the former time or the new one may be right.
func (c *Clock) Doubt() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.doubtLocked()
}

func (c *Clock) doubtLocked() (ahead time.Duration) {
	if c.distrustsLocked() {
		return c.agreed.since(min(c.jump.from, c.jump.to))
	}
	if c.known {
		return 0
	}
	for _, offset := range c.offsets {
		ahead = max(ahead, -offset)
	}
	return ahead
}

// majority returns the clock of the majority; ok is false if the node has never learned it.
func (c *Clock) majority() (agreed origin, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreed, c.known
}
