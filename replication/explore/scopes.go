package explore

import (
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/replication"
)

// instant is a lease that ends at once, for scopes in which each machine has its own clock.
const instant = 4 * time.Nanosecond

// Small returns scopes that take some seconds together.
func Small() []Scope {
	all, pair := []int{1, 2, 3}, []int{1, 2}
	return []Scope{
		own("one claim", Bounds{Lags: Free, Crashes: 1}, force(1)),
		own("two claims", Bounds{}, force(), force()).with(Dead),
		own("recovery", Bounds{}, force(1), force()).with(Dead),
		own("third claim", Bounds{}, force(1, 1), force(1), force()).with(Dead).
			after(ServedClaim{pair, [][]int{{1}, {1}}}, ServedClaim{[]int{2, 3}, [][]int{{2, 3}}}),
		own("trim", Bounds{Crashes: 1}, trims(force(1, 1))).keep(1).after(ServedClaim{pair, [][]int{pair, pair}}),
		own("trim and claim", Bounds{}, trims(force(1, 1)), force()).keep(1).with(Dead).after(ServedClaim{pair, [][]int{pair, pair}}),
		shared("lease", 2, Bounds{Ticks: 2, Timers: Free}, force(), force()).with(Paused).after(ServedClaim{Served: all}),
		shared("lease restart", 2, Bounds{Ticks: 1, Timers: Free, Crashes: 1}, force(), force()).with(Paused).after(ServedClaim{Served: pair}),
		shared("old release", 2, Bounds{Ticks: 1, Timers: Free}, releases(force()), force(), force()).with(Paused).
			after(ServedClaim{Served: pair}, ServedClaim{Served: pair}),
		shared("lease skew", 1, Bounds{Ticks: 1, Timers: Free}, force(), force()).with(Paused).after(ServedClaim{Served: pair}).slow(80),
		own("replace and claim", Bounds{}, force(1), force()).moves([]int{1}, []int{2}).with(Dead).after(ServedClaim{[]int{1}, [][]int{{1}}}),
		own("take back", Bounds{}, force(1), force()).moves([]int{1}, []int{2}, []int{1}).with(Dead).after(ServedClaim{[]int{1}, [][]int{{1}}}),
		shared("late attempt", 2, Bounds{Ticks: 1, Timers: Free}, attempt(2, force()), attempt(1, releases(force()))).
			with(Paused).after(ServedClaim{Served: pair}),
		shared("successor", 2, Bounds{Ticks: 1, Timers: Free, Crashes: 1}, attempt(1, force()), attempt(2, wait), force()).
			with(Paused).replicas(1).after(ServedClaim{Served: []int{1}}),
		shared("turn", 2, Bounds{Ticks: 1}, releases(force()), wait).
			replicas(1).after(ServedClaim{Served: []int{1}}),
	}
}

// Default returns scopes that take some minutes together.
func Default() []Scope {
	one, pair := []int{1}, []int{1, 2}
	return []Scope{
		own("duel", Bounds{}, force(), force()),
		own("tail of another", Bounds{}, force(1, 1), force(), force()).with(Dead).after(ServedClaim{[]int{1, 3}, [][]int{{1, 3}, {1, 3}}}),
		own("gap", Bounds{Crashes: 1}, force(1, 1, 1)).keep(1).after(ServedClaim{pair, [][]int{pair, pair}}),
		shared("turn at expiry", 1, Bounds{Ticks: 1, Timers: 1, Crashes: 1}, force(), quits(wait)).
			with(Paused).replicas(1).after(ServedClaim{Served: []int{1}}),
		shared("turn given up", 2, Bounds{Ticks: 1}, releases(force()), quits(wait)).
			replicas(1).after(ServedClaim{Served: []int{1}}),

		// The following are scopes of Deep, with fewer replicas or faults so that they can be exhausted. The search is
		// breadth-first, so one that stops early sees only short sequences of actions.
		own("measure of a pair", Bounds{Timers: 1}, force(1), force()).with(Dead).replicas(2).after(ServedClaim{pair, [][]int{{1}}}),
		own("group of a pair", Bounds{Crashes: 1}, force(2), force()).with(Dead).replicas(2).after(ServedClaim{Served: pair}),
		own("crash of a pair", Bounds{Crashes: 1}, force(1), force()).with(Dead).replicas(2),
		own("lag in a recovery", Bounds{Lags: 1}, force(1), force()).with(Dead).after(ServedClaim{pair, [][]int{{1}}}),
		own("lag of a pair", Bounds{Lags: 1, Crashes: 1}, force(1), force()).with(Dead).replicas(2).after(ServedClaim{pair, [][]int{{1}}}),
		own("longest of a pair", Bounds{}, force(1, 1), force(1), force()).with(Dead).replicas(2).after(ServedClaim{pair, [][]int{{1}, {1}}}),
		own("three claims of a pair", Bounds{}, force(2), force(1), force(1)).with(Dead).replicas(2),
		shared("lease chain of a pair", 2, Bounds{Ticks: 1, Timers: Free, Crashes: 1}, force(), force(), force()).
			with(Paused).replicas(2).after(ServedClaim{Served: pair}),
		shared("successor of a pair", 2, Bounds{Ticks: 1}, attempt(1, force()), attempt(2, releases(wait)), force()).
			with(Paused).replicas(2).after(ServedClaim{Served: pair}),
		own("turn of one", Bounds{}, quits(wait), wait).with(Dead).replicas(1),
		own("replace and crash", Bounds{Crashes: 1}, force(1)).moves(one, []int{2}).after(ServedClaim{one, [][]int{one}}),
		own("replace one of a pair", Bounds{}, force(1)).moves(pair, []int{1, 3}).after(ServedClaim{pair, [][]int{pair}}),
		own("grow", Bounds{Crashes: 1}, force(1)).moves(one, pair).after(ServedClaim{one, [][]int{one}}),
		own("shrink", Bounds{Crashes: 1}, force(1)).moves(pair, one).after(ServedClaim{pair, [][]int{pair}}),
	}
}

// Deep returns scopes of many millions of worlds. Some of them have never been exhausted.
func Deep() []Scope {
	all, pair := []int{1, 2, 3}, []int{1, 2}
	return []Scope{
		own("measure", Bounds{Timers: 1}, force(1), force()).with(Dead).after(ServedClaim{pair, [][]int{{1}}}),
		own("group", Bounds{Crashes: 1}, force(2), force()).with(Dead).after(ServedClaim{Served: pair}),
		own("rise", Bounds{Timers: 1}, force(), force()).after(ServedClaim{Served: pair}),
		own("catch up", Bounds{Timers: 1}, force(1), force()).with(Dead).after(ServedClaim{pair, [][]int{pair}}),
		own("catch up apart", Bounds{Timers: 1}, force(1), force(1), force()).with(Dead).after(ServedClaim{[]int{1, 3}, [][]int{{3}}}, ServedClaim{pair, [][]int{pair}}),
		own("crash", Bounds{Crashes: 1}, force(1), force()).with(Dead),
		own("lag", Bounds{Lags: 1, Crashes: 1}, force(1), force()).with(Dead).after(ServedClaim{pair, [][]int{{1}}}),
		own("longest", Bounds{}, force(1, 1), force(1), force()).with(Dead).after(ServedClaim{pair, [][]int{{1}, {1}}}),
		shared("release", 2, Bounds{Ticks: 1, Timers: 1}, releases(force()), wait).after(ServedClaim{Served: all}),
		shared("lease chain", 2, Bounds{Ticks: 1, Timers: Free, Crashes: 1}, force(), force(), force()).with(Paused).after(ServedClaim{Served: pair}),
		shared("successor and rival", 2, Bounds{Ticks: 1}, attempt(1, force()), attempt(2, releases(wait)), force()).
			with(Paused).after(ServedClaim{Served: pair}),
		own("two turns", Bounds{}, force(), wait, quits(wait)).replicas(1),
		own("turn of three", Bounds{}, quits(wait), wait).with(Dead),
		own("three claims", Bounds{}, force(2), force(1), force(1)).with(Dead),
		own("duel with entries", Bounds{Lags: Free}, force(1), force(1)),
		own("replace all", Bounds{Crashes: 1}, force(1, 1)).moves([]int{1}, []int{2}).after(ServedClaim{[]int{1}, [][]int{{1}}}),
		own("replace one", Bounds{}, force(1)).moves([]int{1, 2, 3}, []int{1, 2, 4}).after(ServedClaim{pair, [][]int{pair}}),
	}
}

// The method moves returns the scope with a change of members from the first list to the second. The stream passes
// through the configuration with both lists, and ends with the last list. If a third list repeats the first, the
// change is taken back.
func (s Scope) moves(members ...[]int) Scope {
	ids := func(list []int) (nodes []replication.NodeID) {
		for _, i := range list {
			nodes, s.Replicas = append(nodes, replication.NodeID(i)), max(s.Replicas, i)
		}
		return nodes
	}
	s.Replicas = 0
	add := func(members, old []replication.NodeID) {
		s.Configs = append(s.Configs, replication.Configuration{Number: replication.ConfigNumber(len(s.Configs) + 1), Members: members, Old: old})
	}
	add(ids(members[0]), nil)
	add(ids(members[1]), ids(members[0]))
	add(ids(members[len(members)-1]), nil)
	return s
}

var wait = Claim{Mode: replication.ClaimWait}

func attempt(n uint64, c Claim) Claim {
	c.Attempt = n
	return c
}

func releases(c Claim) Claim {
	c.Release = true
	return c
}

func quits(c Claim) Claim {
	c.Quit = true
	return c
}

func trims(c Claim) Claim {
	c.Trim = true
	return c
}

func (s Scope) replicas(n int) Scope {
	s.Replicas = n
	return s
}

func (s Scope) keep(n int) Scope {
	s.Limits.Keep = n
	return s
}

func (s Scope) slow(p int) Scope {
	s.Clock.Percent = p
	return s
}

func force(groups ...int) Claim { return Claim{Mode: replication.ClaimForce, Groups: groups} }

// own makes a scope in which each machine has its own clock.
func own(name string, b Bounds, claims ...Claim) Scope {
	return Scope{Name: name, Replicas: 3, Claims: claims, Lease: instant, Bounds: b}
}

// shared makes a scope with one clock for all machines. The parameter lease counts ticks of that clock.
func shared(name string, lease int, b Bounds, claims ...Claim) Scope {
	const tick = time.Second
	return Scope{Name: name, Replicas: 3, Claims: claims, Lease: time.Duration(lease) * tick, Clock: Clock{Tick: tick}, Bounds: b}
}

func (s Scope) with(r Rivals) Scope {
	s.Rivals = r
	return s
}

// after returns the scope with the given claims served before the search.
func (s Scope) after(before ...ServedClaim) Scope {
	s.Before = before
	return s
}

// String describes the scope.
func (s Scope) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d replicas", s.Name, s.Replicas)
	for _, c := range s.Claims {
		fmt.Fprintf(&b, ", %v", c)
	}
	if len(s.Claims) > 1 {
		fmt.Fprintf(&b, ", %v", s.Rivals)
	}
	for _, c := range s.Configs {
		fmt.Fprintf(&b, ", %v", c)
	}
	for i, r := range s.Before {
		fmt.Fprintf(&b, ", claim %d served by %v", i+1, r.Served)
		if len(r.Reach) > 0 {
			fmt.Fprintf(&b, " with groups on %v", r.Reach)
		}
	}
	for t, name := range [faults]string{"crashes", "lags", "timers", "ticks"} {
		switch n := s.of(fault(t)); n {
		case 0:
		case Free:
			fmt.Fprintf(&b, ", any %s", name)
		default:
			fmt.Fprintf(&b, ", %s %d", name, n)
		}
	}
	return b.String()
}

func (c Claim) String() string {
	s := c.Mode.String()
	if len(c.Groups) > 0 {
		s += fmt.Sprintf(" with groups of %v", c.Groups)
	}
	if c.Attempt > 0 {
		s += fmt.Sprintf(" as attempt %d", c.Attempt)
	}
	if c.Release {
		s += " and release"
	}
	if c.Quit {
		s += " and quit"
	}
	if c.Trim {
		s += " and trim"
	}
	return s
}
