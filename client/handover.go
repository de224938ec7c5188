package client

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// In a hand-over, a leader resigns a partition at a good moment: the successor is ready, and claims as soon as it is
// notified.

const (
	// maxHandOvers is how many partitions an instance hands over at a time.
	maxHandOvers = 4
	// handOverTimeout limits the wait for one successor.
	handOverTimeout = 2 * time.Second
	// rosterSettles is how long the roster, the list of live instances, has to stay the same before leaders hand
	// partitions over according to it.
	rosterSettles = time.Second
)

// handOverDelay is the backoff that keeps a partition from being offered again and again to an instance that fails
// to take it. Only rebalance uses it.
type handOverDelay struct{ until, length time.Duration }

func (d *handOverDelay) extend(most time.Duration) {
	d.length = min(max(2*d.length, 2*time.Second), most)
	d.until = now() + d.length
}

// HandOver prepares a shutdown. This instance stops campaigning for good, and gives its partitions to the others, a few
// at a time, each when its successor has caught up. Keep serving requests meanwhile: the replicas go on following, and
// know the new leaders. A partition that no other instance has is only resigned.
//
// If ctx ends first, the instance keeps the remaining partitions until Close.
func (ps *Partitions) HandOver(ctx context.Context) error {
	ctx, cancel := either(ctx, ps.ctx)
	defer cancel()
	ps.leaving.Store(true)
	ps.presence.announceNow(ctx, func(self *instance) bool { return self == nil || len(self.streams) == 0 })
	for {
		fewAtATime(ctx, ps.led(), func(p *partition) {
			switch roster := ps.presence.roster.Load(); roster.preferred[p.stream] {
			case "", ps.presence.self:
				if err := p.leaveSnapshot(ctx); err != nil {
					p.stop(err)
				}
				p.resignAndWait(ctx, false)
			default:
				if roster.successor(p.stream) != "" {
					p.resignAndWait(ctx, true)
				}
			}
		})
		left := ps.led()
		if len(left) == 0 {
			return nil
		}
		if !sleep(ctx, lookEvery) {
			return fmt.Errorf("this instance still leads %d of its partitions, such as %q: %w",
				len(left), string(left[0].stream), context.Cause(ctx))
		}
	}
}

// led returns the partitions that this instance leads.
func (ps *Partitions) led() (led []*partition) {
	for _, p := range ps.list() {
		if g := p.reign.Load(); g != nil && g.claim.Context().Err() == nil {
			led = append(led, p)
		}
	}
	return led
}

func fewAtATime(ctx context.Context, partitions []*partition, f func(*partition)) {
	var running sync.WaitGroup
	defer running.Wait()
	places := make(chan struct{}, maxHandOvers)
	for _, p := range partitions {
		places <- struct{}{}
		if ctx.Err() != nil {
			return
		}
		running.Go(func() {
			f(p)
			<-places
		})
	}
}

// resignAndWait resigns and, if there is a successor, waits until a later term has a leader.
func (p *partition) resignAndWait(ctx context.Context, hasSuccessor bool) {
	g := p.reign.Load()
	if g == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	term := max(g.claim.Term(), p.observed.Load().Term)
	if g.claim.Resign(ctx) == nil && hasSuccessor { // after an error, the lease expires
		// The wait only paces the hand-overs.
		_ = p.newLeader.await(ctx, func() bool { return p.observed.Load().Term > term })
	}
}

// rebalance hands partitions to the instances that should lead them, and brings claims back to the shared sessions.
func (ps *Partitions) rebalance() {
	for sleep(ps.ctx, 2*lookEvery) && !ps.leaving.Load() {
		var due []*partition
		var staying []*Claim
		for _, p := range ps.led() {
			if p.betterLeader() != "" {
				due = append(due, p)
			} else if g := p.reign.Load(); g != nil {
				staying = append(staying, g.claim)
			}
		}
		ps.claims.gather(ps.ctx, staying)
		fewAtATime(ps.ctx, due, (*partition).offer)
	}
}

// betterLeader returns the instance that should take the partition from this one now, or the empty string.
func (p *partition) betterLeader() string {
	roster, g := p.group.presence.roster.Load(), p.reign.Load()
	name := roster.successor(p.stream)
	if name == "" || name == p.group.presence.self || g == nil || now() < p.handOver.until {
		return ""
	}
	// This instance may have won the partition only because the successor has died. So require an announcement from the
	// successor since that win.
	heard := roster.instances[name].heard
	alive := heard > time.Duration(p.wonAt.Load()) && now()-heard < 2*p.group.presence.interval
	preferred := name == roster.preferred[p.stream] && p.group.hasSettled(roster)
	stuck := p.Lag() > 0 && now()-time.Duration(p.currentAt.Load()) > max(g.claim.Lease(), maxLag)
	if alive && (stuck || (preferred && g.schedule.allowsHandOver())) {
		return name
	}
	return ""
}

// hasSettled reports whether a roster is stable enough for leaders to hand partitions over according to it. If
// announcements are delayed, all instances drop out of the roster, and then return one after the other. The first
// instance to return must not get the partitions of all the other instances.
func (ps *Partitions) hasSettled(r *roster) bool {
	return r.instances[ps.presence.self] != nil && now()-r.since > max(rosterSettles, 10*ps.claims.steps.recent())
}

// offer hands the partition over, unless a program is waiting in line for its claim. That program would get the
// partition instead of the chosen successor.
func (p *partition) offer() {
	if p.hasStandbys() {
		p.handOver.extend(defaultLease)
		return
	}
	name := p.betterLeader()
	if name == "" {
		return
	}
	p.resignAndWait(p.ctx, true)
	if p.observed.Load().Name == name {
		p.handOver = handOverDelay{}
	} else {
		p.handOver.extend(time.Minute)
	}
}

// hasStandbys reports whether a program waits in line for the partition's claim. It returns true if the query
// fails.
func (p *partition) hasStandbys() bool {
	ctx, cancel := context.WithTimeout(p.ctx, handOverTimeout)
	defer cancel()
	var alone result
	err := p.client.askInTurn(ctx, p.stream, func(conn *conn) (err error) {
		alone, err = conn.query("SELECT term FROM walle.writers WHERE stream = $1 AND standbys = '{}'", p.stream)
		return err
	})
	return err != nil || alone.row == nil
}
