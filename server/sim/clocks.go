package sim

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// mayOffsetClocks reports whether the nodes' clocks may be set wrong. That is allowed only if no checker of the run
// compares the nodes' time of day with the true time.
func (w *weights) mayOffsetClocks() bool {
	return w.hosts > 1 && w.unlimited && w.archive == nil && !w.keyed && !w.consumed && !w.worked && !w.damaged
}

// offsetClocks sets one founder's clock ahead and another's behind, each by 1 ms to 50 s.
func (w *weights) offsetClocks(r *rand.Rand) {
	w.clockHold, w.offsets = time.Minute, make([]time.Duration, w.hosts)
	for i, host := range r.Perm(w.hosts)[:2] {
		w.offsets[host] = time.Duration(1-2*i) * scaled(r, time.Millisecond, 50*time.Second)
	}
}

// Wall implements node.Clock.
func (p *process) Wall() int64 {
	ahead := time.Duration(p.host.ahead.Load())
	if offsets := p.host.world.weights.offsets; p.host.index < len(offsets) {
		ahead += offsets[p.host.index]
	}
	return time.Now().Add(ahead).UnixMicro()
}

// steadyMachine gives a process a monotonic clock that advances exactly like its time of day, as on a real machine.
// The process's own monotonic clock, which is used for leases, drifts.
type steadyMachine struct{ *process }

func (m steadyMachine) Now() replication.Time { return replication.Time(m.host.world.now()) }

// agreedClock combines the time of day that the nodes agree on with the process's drifting clock for leases.
type agreedClock struct {
	*clock.Clock
	process *process
}

func (c agreedClock) Now() replication.Time { return c.process.Now() }

// Correct ignores its argument, because that value comes from time.Now, which is not the clock of a simulated machine.
func (c agreedClock) Correct(int64) int64 { return c.Wall() }

// openClock returns the clock of the engine. Nodes compare their clocks only in worlds where these may be wrong.
func (p *process) openClock(logger *slog.Logger) node.Clock {
	w := p.host.world
	if w.weights.clockHold == 0 {
		return p
	}
	c := clock.New(clock.Config{
		Machine: steadyMachine{p}, Peers: p.clockPeers, Links: w.net.Changed, Call: p.Call, Logger: logger, Hold: w.weights.clockHold,
	})
	// Backdated periods are neither saved nor served, so a restarted node is like one that has not heard of them yet.
	c.RegisterReadings(&p.calls)
	go c.Run(p.serving)
	return agreedClock{c, p}
}

func (p *process) clockPeers() (peers []clock.Peer) {
	for _, id := range p.others() {
		peers = append(peers, clock.Peer{ID: id, Name: p.host.world.hostOf(id).self.Name, Connected: p.reaches(id)})
	}
	return peers
}

// spreads records how far the times of day of the running nodes have truly been apart.
type spreads struct {
	mu      sync.Mutex
	samples []spread
}

type spread struct{ at, width time.Duration }

// sample records the current spread. It does nothing in a world whose clocks are correct.
func (s *spreads) sample(w *world) {
	if w.weights.offsets == nil {
		return
	}
	var walls []int64
	for _, p := range w.processes() {
		if e, _ := p.parts(); e != nil {
			wall, _ := e.Pins.Clocks()
			walls = append(walls, wall)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if walls != nil {
		s.samples = append(s.samples, spread{w.now(), time.Duration(slices.Max(walls)-slices.Min(walls)) * time.Microsecond})
	}
}

// widest returns the greatest spread that has an effect between two times. A spread's effect lasts for as long as the
// spread is wide, because an entry may have been given a time that far in the future.
func (s *spreads) widest(from, to time.Duration) (width time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.samples {
		if x.at <= to && x.at+x.width >= from {
			width = max(width, x.width)
		}
	}
	return width
}
