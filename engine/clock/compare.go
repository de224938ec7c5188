package clock

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
)

const (
	compareEvery = 10 * time.Second
	skewedEvery  = time.Second            // while the times differ
	compareRest  = 100 * time.Millisecond // the minimum time between two comparisons of Run
)

// Run compares the clocks until ctx ends: regularly, when a link changes, when the machine's clock has stepped, and
// when a node has changed its time.
func (c *Clock) Run(ctx context.Context) {
	answered := make(map[replication.NodeID]bool)
	for saved := c.cfg.Backdated; ; {
		links := c.cfg.Links()
		c.compare(ctx)
		// These two steps are not a part of compare, because claims wait for a comparison.
		c.learnBackdated(ctx, answered)
		saved = c.saveBackdated(saved)
		pause := compareEvery
		if _, known := c.majority(); !known || c.Skew().Left > 0 {
			pause = skewedEvery
		}
		select {
		case <-time.After(compareRest):
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(pause):
		case <-links:
		case <-c.wake:
		case <-ctx.Done():
			return
		}
	}
}

func (c *Clock) compareSoon() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// EnsureCompared compares the clocks unless the node knows the majority's time already. A writer calls it once it has won its claim:
// the nodes that it needs are connected by then, but Run may not have asked them yet.
func (c *Clock) EnsureCompared(ctx context.Context) {
	if _, known := c.majority(); !known {
		c.compare(ctx)
	}
}

// compare returns after a comparison that began after the call. Concurrent callers share one comparison, so it is not
// cancelled when the context of one caller ends.
func (c *Clock) compare(ctx context.Context) {
	begun := c.begun.Load()
	c.comparing <- struct{}{}
	defer func() { <-c.comparing }()
	if c.begun.Load() > begun || ctx.Err() != nil {
		return
	}
	c.begun.Add(1)
	peers := c.cfg.Peers()
	readings := c.readAll(context.WithoutCancel(ctx), peers)
	c.mu.Lock()
	before := c.jump
	majority := c.adjustLocked(readings, 1+len(peers))
	c.noteBackdatedLocked()
	own, after := c.own, c.jump
	c.offsets = make(map[string]time.Duration)
	for _, r := range readings {
		c.offsets[r.peer] = ((r.machine.low + r.machine.high) / 2).since(own)
	}
	c.mu.Unlock()
	if c.moved {
		c.compareSoon()
	}
	c.reportJump(before, after, majority)
	c.reportSlew()
	if after == nil {
		c.report(own, readings)
	}
}

// adjustLocked corrects the node's time according to the readings of a comparison, and returns the majority's clock if
// there is one.
func (c *Clock) adjustLocked(readings []reading, nodes int) origin {
	now := c.watchMachineLocked()
	shown, current := c.shownLocked(now), c.agreed
	goal := shown - c.slew.left(now)
	if !c.settled {
		current = earliest
	}
	if !c.known {
		c.inheritLocked(readings)
	}
	majority, found := agree(max(current, c.floor), c.own, readings, nodes)
	if found {
		c.followLocked(majority, steadyClocks(readings))
		c.floor = earliest
	}
	c.slew = slew{at: now}
	if c.settled && shown > c.agreed && shown.agrees(c.agreed) {
		c.slew.lead = shown - c.agreed
	}
	c.slewTogetherLocked(readings, goal, now)
	c.moved = found && (!c.settled || c.agreed.since(goal).Abs() >= noticeable)
	c.settled = c.settled || found
	c.recent.Store(nil)

	left := c.skewLocked(readings)
	if rise := max(left-c.skew.Left, c.shownLocked(now).since(shown).Abs()); rise >= noticeable && nodes > 1 {
		c.skew.Total += min(rise, Tolerance)
	}
	c.skew.Left = left
	return majority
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
			if r, ok := c.readBest(ctx, p); ok {
				mu.Lock()
				defer mu.Unlock()
				readings = append(readings, r)
			}
		})
	}
	asking.Wait()
	return readings
}

// remembered returns the time that peers have kept from an earlier majority. A node needs that time when it starts with
// a wrong clock and only one peer is running. The two machines' clocks then disagree, and no majority can tell which is
// right.
func remembered(readings []reading) (agreed origin, ok bool) {
	var clocks []origin
	for _, r := range readings {
		if r.known {
			clocks = append(clocks, r.agreed.best)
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
	right    verdict = iota // the clock is right, or nothing shows that it is wrong
	wrong                   // the majority's time is used
	disputed                // a peer disagrees, and no majority decides
)

// report logs the verdict of a comparison when it changes.
func (c *Clock) report(own origin, readings []reading) {
	agreed, known := c.majority()
	differs := slices.IndexFunc(readings, func(r reading) bool { return !own.agrees(r.machine.best) })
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
			"peer", readings[differs].peer, "ahead_by", ahead(own, readings[differs].machine.best))
	case right:
		c.cfg.Logger.Info("this machine's clock no longer differs from the others")
	}
}
