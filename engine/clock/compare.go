package clock

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	compareEvery = 10 * time.Second
	compareRest  = 100 * time.Millisecond // the least time between two comparisons of Run
)

// Run compares the clocks until ctx ends: regularly, when a link changes, and when the machine's clock has jumped.
func (c *Clock) Run(ctx context.Context) {
	for {
		links := c.cfg.Links()
		c.compare(ctx)
		select {
		case <-time.After(compareRest):
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(compareEvery):
		case <-links:
		case <-c.jumped:
		case <-ctx.Done():
			return
		}
	}
}

// EnsureCompared compares the clocks unless the node knows the majority's time already. A writer calls it once it has won its claim:
// the nodes that it needs are connected by then, but Run may not have asked them yet.
func (c *Clock) EnsureCompared(ctx context.Context) {
	if _, known := c.majority(); !known {
		c.compare(ctx)
	}
}

// compare returns after a comparison that began after the call. Calls that wait share the next one, so
// it does not end with the context of one of them.
func (c *Clock) compare(ctx context.Context) {
	begun := c.begun.Load()
	c.comparing.Lock()
	defer c.comparing.Unlock()
	if c.begun.Load() > begun || ctx.Err() != nil {
		return
	}
	c.begun.Add(1)
	peers := c.cfg.Peers()
	readings := c.readAll(context.WithoutCancel(ctx), peers)
	began := c.Now()
	own := originOf(c.cfg.Machine.Wall(), c.Now())
	here := reading{machine: own, error: c.Now().Sub(began) + time.Microsecond}
	offsets := make(map[string]time.Duration)
	for _, r := range readings {
		offsets[r.peer] = r.machine.since(own)
	}
	agreed, known := majorityOf(own, readings, 1+len(peers))
	c.mu.Lock()
	before := c.jump
	if !c.known {
		c.inheritLocked(readings)
	}
	if known {
		c.followLocked(agreed, steadyClocks(readings))
		c.skew = skewOf(append(slices.Clip(readings), here), agreed)
	}
	after := c.jump
	c.offsets = offsets
	c.recent.Store(nil)
	c.mu.Unlock()
	c.reportJump(before, after, agreed)
	if after == nil {
		c.report(own, readings)
	}
}

// readAll returns the readings of the peers that answer.
func (c *Clock) readAll(ctx context.Context, peers []Peer) (readings []reading) {
	var mu sync.Mutex // guards readings
	var asking sync.WaitGroup
	for _, p := range peers {
		if !p.Connected {
			continue
		}
		asking.Go(func() {
			if r, ok := c.read(ctx, p); ok {
				mu.Lock()
				defer mu.Unlock()
				readings = append(readings, r)
			}
		})
	}
	asking.Wait()
	return readings
}

// majorityOf returns a clock with which those of a majority of all nodes agree: this machine's, if it is one.
func majorityOf(own origin, readings []reading, nodes int) (agreed origin, ok bool) {
	clocks := []origin{own}
	for _, r := range readings {
		clocks = append(clocks, r.machine)
	}
	var supported []origin
	for _, candidate := range clocks {
		votes := 0
		for _, other := range clocks {
			if candidate.agrees(other) {
				votes++
			}
		}
		if votes > nodes/2 {
			supported = append(supported, candidate)
		}
	}
	if slices.Contains(supported, own) {
		return own, true
	}
	return median(supported)
}

// remembered returns the time that peers have kept from an earlier majority. A node needs it when it starts
// with a wrong clock, and its only peer that runs cannot outvote it.
func remembered(readings []reading) (agreed origin, ok bool) {
	var clocks []origin
	for _, r := range readings {
		if r.known {
			clocks = append(clocks, r.agreed)
		}
	}
	return median(clocks)
}

func median(clocks []origin) (middle origin, ok bool) {
	if len(clocks) == 0 {
		return 0, false
	}
	slices.Sort(clocks)
	return clocks[len(clocks)/2], true
}

// verdict is what a comparison says about this machine's clock.
type verdict int

const (
	right    verdict = iota // or nothing speaks against it
	wrong                   // the majority's time is used
	disputed                // a peer disagrees, and no majority decides
)

// report logs the verdict of a comparison when it changes.
func (c *Clock) report(own origin, readings []reading) {
	agreed, known := c.majority()
	differs := slices.IndexFunc(readings, func(r reading) bool { return !own.agrees(r.machine) })
	now := right
	if known && !own.agrees(agreed) {
		now = wrong
	} else if !known && differs >= 0 {
		now = disputed
	}
	if now == c.said {
		return
	}
	ahead := func(a, b origin) time.Duration { return a.since(b).Round(time.Second) }
	switch c.said = now; now {
	case wrong:
		c.cfg.Logger.Warn("this machine's clock is wrong: the node uses the time of the majority. Check NTP", "ahead_by", ahead(own, agreed))
	case disputed:
		c.cfg.Logger.Warn("the clocks of the nodes differ, and no majority tells the time: the node uses this machine's clock. Check NTP",
			"peer", readings[differs].peer, "ahead_by", ahead(own, readings[differs].machine))
	case right:
		c.cfg.Logger.Info("this machine's clock no longer differs from the others")
	}
}
