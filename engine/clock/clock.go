// Package clock gives a node the time of day on which a majority of the cluster's nodes agree.
//
// An entry's time is never lower than that of the entry before it, and retention deletes by these times. So one
// append from a machine that is ten years ahead would misdate all later entries. The entries from a machine that is
// behind would be trimmed at once. Snapshots of several streams are cut by these times too, and there even a
// millisecond matters.
//
// Nodes therefore compare their clocks (compare.go), agree on a time (agree.go), and correct their own time by it
// (correct.go). A node steps to the agreed time when it starts, and steps forward at any time. To go back, it slews,
// which means that it runs slower for a while (slew.go). It steps back only if it is ahead by more than Tolerance.
//
// Between comparisons, the node advances the majority's time by its monotonic clock. So a jump of the machine's clock
// is corrected from the very first reading, and the node keeps the right time while no majority can be reached.
// jump.go deals with a jump of all clocks, and backdated.go with the entries that are dated too early meanwhile.
//
// This is no replacement for NTP, and leases do not depend on it.
//
// To test it: go test ./engine/clock
package clock

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Tolerance is how far two clocks may be apart and still agree.
const Tolerance = time.Minute

// IsFuture reports whether t is more than twice the Tolerance ahead of now. Two nodes that both agree with a third
// cannot differ by that much.
func IsFuture(t, now time.Time) bool { return t.Sub(now) > 2*Tolerance }

// Config configures a Clock. The fields before Hold are required.
type Config struct {
	Machine node.Clock
	Peers   func() []Peer          // all other nodes of the cluster
	Links   func() <-chan struct{} // closed when a peer connects or disconnects
	Call    rpc.PeersFunc[replication.NodeID]
	Logger  *slog.Logger
	Hold    time.Duration // for how long a jump of the majority's clocks is not trusted; 0 trusts it at once

	Backdated []Period             // what Save has stored before the node's start
	Save      func([]Period) error // replaces the stored periods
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
	wake    chan struct{}              // makes Run compare at once

	// comparing is a lock that is held during a comparison, which waits for the network. It guards the fields said,
	// saidSlewing and moved.
	comparing   chan struct{}
	begun       atomic.Uint64 // how many comparisons have begun
	said        verdict       // what was logged last
	saidSlewing bool          // the log has reported the start of a slew, but not its end
	moved       bool          // the last comparison found a new agreed time; the next one tells the peers

	mu        sync.Mutex // guards below
	own       origin     // the machine's clock, as last read
	agreed    origin     // the majority's clock, from when there last was a majority
	known     bool       // agreed is set
	settled   bool       // a comparison of this node has found a majority
	floor     origin     // see NotBefore; earliest once a comparison has used it
	slew      slew
	slewLimit slew  // how far the node may follow a peer that is ahead (A5)
	jump      *jump // nil unless the majority's clock has jumped
	backdated []Period
	offsets   map[string]time.Duration
	skew      Skew
}

// origin identifies the setting of a clock. It is the time, in µs since 1970, that the clock would have shown when
// this node's monotonic clock was 0. Unlike a reading, an origin does not change as time passes, so origins taken at
// different moments can be compared.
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

// New returns a clock that shows the machine's time until the first comparison.
func New(cfg Config) *Clock {
	now := cfg.Machine.Now()
	return &Clock{cfg: cfg, started: now, own: originOf(cfg.Machine.Wall(), now), floor: earliest,
		backdated: slices.Clone(cfg.Backdated), wake: make(chan struct{}, 1), comparing: make(chan struct{}, 1)}
}

// Now reads the machine's monotonic clock.
func (c *Clock) Now() replication.Time { return c.cfg.Machine.Now() }

// Offsets returns how far the clocks of the peers that answered the last comparison are ahead of this machine's, by
// their names. The caller must not change the map.
func (c *Clock) Offsets() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.offsets
}

// Doubt returns how far Wall may be ahead of the true time. Until the node knows the majority's time, any of the
// clocks that answered the last comparison may be the right one. After a jump, either the former time or the new one
// may be right.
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
