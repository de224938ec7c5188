package explore

import (
	"fmt"
	"time"

	"github.com/walle-log/walle/replication"
)

// Free is a bound without a limit.
const Free = -1

// Scope bounds one search: it says which replicas and claims exist, and what may happen to them. A world is one state
// of all of them, together with the messages that are under way.
type Scope struct {
	Name     string
	Replicas int
	Claims   []Claim
	Lease    time.Duration
	Limits   replication.Limits
	Clock    Clock
	Rivals   Rivals
	// Before describes the first claims, which are served without any fault before the search begins. Their messages
	// are still under way.
	Before []ServedClaim
	// Configs are the configurations that may be decided one after the other. If there are none,
	// all replicas are members for ever.
	Configs []replication.Configuration
	Bounds
}

// ServedClaim describes a claim that has succeeded before the search begins, and has appended its first len(Reach)
// groups. If the claim is allowed to release its lease, it has done so before the next claim begins.
type ServedClaim struct {
	Served []int   // the replicas that served it, from 1
	Reach  [][]int // for each group, the replicas that it reached
}

// Claim is one claim of a scope, and what its owner may do when it serves. It runs on a node
// without a replica.
type Claim struct {
	Mode    replication.ClaimMode
	Groups  []int // number of entries in each append, in order
	Release bool  // it may release its lease
	Quit    bool  // it may be released before it serves
	Trim    bool  // it may trim all committed entries, once
	// Attempt, if not 0, is the number of the claim among those of one program.
	Attempt uint64
}

func (c Claim) attempt() replication.Attempt { return replication.Attempt{Number: c.Attempt} }

// Rivals says what happens to the earlier claims when another claim begins. In each case, the messages that they have
// sent stay under way.
type Rivals int

const (
	Alive  Rivals = iota // they continue
	Paused               // they get no more input, and trust their leases
	Dead
)

func (r Rivals) String() string {
	return [...]string{"all alive", "the others paused", "the others dead"}[r]
}

// Clock says how time passes in a scope. With the zero value each machine has its own clock.
type Clock struct {
	// Tick is the step of the clock that all machines share.
	Tick time.Duration
	// Percent is the rate of the claimants' clocks, if it is not 100.
	Percent int
}

func (c Clock) shared() bool { return c.Tick > 0 }

// Bounds limit how often each kind of fault may happen; Free means no limit.
type Bounds struct {
	Crashes int // a node crashes and restarts
	Lags    int // a write stays unsynced while other things happen
	Timers  int // a timer fires
	Ticks   int // the shared clock moves; never Free
}

// fault is a kind of fault. Each kind has a field in Bounds.
type fault int

const (
	crashes fault = iota
	lags
	timers
	ticks
	faults
)

func (b *Bounds) of(t fault) int {
	return [faults]int{b.Crashes, b.Lags, b.Timers, b.Ticks}[t]
}

const (
	maxReplicas = 5
	maxClaims   = 4
	maxGroups   = 8 // of one claim
)

func (s *Scope) check() error {
	switch {
	case s.Replicas < 1 || s.Replicas > maxReplicas:
		return fmt.Errorf("scope %s: %d replicas", s.Name, s.Replicas)
	case len(s.Claims) < 1 || len(s.Claims) > maxClaims:
		return fmt.Errorf("scope %s: %d claims", s.Name, len(s.Claims))
	case s.Lease <= 0:
		return fmt.Errorf("scope %s: lease %v", s.Name, s.Lease)
	case s.Clock.shared() == (s.Ticks == 0) || s.Ticks < 0:
		return fmt.Errorf("scope %s: %d ticks of %v", s.Name, s.Ticks, s.Clock.Tick)
	}
	if len(s.Before) > len(s.Claims) {
		return fmt.Errorf("scope %s: %d served claims of %d", s.Name, len(s.Before), len(s.Claims))
	}
	for i, c := range s.Claims {
		if i < len(s.Before) && len(s.Before[i].Reach) > len(c.Groups) {
			return fmt.Errorf("scope %s: served claim %d appends %d of %d groups", s.Name, i+1, len(s.Before[i].Reach), len(c.Groups))
		}
		if len(c.Groups) > maxGroups {
			return fmt.Errorf("scope %s: %d groups in one claim", s.Name, len(c.Groups))
		}
	}
	return nil
}
