package campaign

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

// badDays returns the faults named bad-*. On a bad day, disks or links are so slow that the manual's promises about
// leaders do not apply, and nodes pause as well. A plainLoop on each node then serves as the baseline: while that loop
// keeps its lease, no other leader on the node may lose its claim.
//
// bad-freeze stops a node for so long that its plain loop loses the lease. That loss excuses no leader, because in this
// fault the disks are fast enough for a leader to move to another node, even before "walle lead" stops its command. So
// all real leaders have to keep their claims.

func (r *Run) badDays() (faults []Fault) {
	add := func(possible bool, name string, stop func(*Scene, context.Context), slow func(*Scene) Strike) {
		if possible {
			faults = append(faults, Fault{Name: name, Lane: Speed, Strike: func(s *Scene) (Strike, error) { return s.badDay(slow, stop) }})
		}
	}
	percent, pause, freeze := r.Lease/100, (*Scene).pauseNodes, (*Scene).freezeLeaders
	add(rig.CanDelaySyncs(), "bad-freeze", freeze, func(s *Scene) Strike { return s.delayAllSyncs(2 * percent) })
	add(rig.CanDelaySyncs(), "bad-disks", pause, func(s *Scene) Strike { return s.delayAllSyncs(s.badSync()) })
	add(r.Site.Network != nil, "bad-links", pause, func(s *Scene) Strike { return s.delayClients(5*percent + s.UpTo(10*percent)) })
	return faults
}

// badSync returns how long a sync takes on a bad day. Consecutive seeds rotate through three ranges. In the first
// range, clients can move their claims to another node in time. In the second, only a lucky move succeeds. The third
// range is wide, from 4 to 30 percent of the lease.
func (s *Scene) badSync() time.Duration {
	percent := s.Lease / 100
	switch s.Seed % 3 {
	case 0:
		return 3*percent + s.UpTo(percent)
	case 1:
		return 9*percent + s.UpTo(percent)
	}
	return 4*percent + s.UpTo(26*percent)
}

// delayClients delays the links between the nodes and all other hosts.
func (s *Scene) delayClients(trip time.Duration) Strike {
	isNode := make(map[int]bool)
	for _, n := range s.Cluster.Nodes {
		isNode[n.Host.Number] = true
	}
	rule := &network.Rule{Link: func(from, to int) bool { return isNode[from] != isNode[to] }, Latency: trip / 2}
	return Strike{fmt.Sprint("a client's round trip takes ", trip), Servers(s.Cluster.Nodes...), Surely(s.Site.Network.Impose(rule))}
}

func (s *Scene) badDay(slow func(*Scene) Strike, stopNodes func(*Scene, context.Context)) (Strike, error) {
	ctx, cancel := context.WithCancel(s.Operator.Context)
	var running sync.WaitGroup
	stop := func() { cancel(); running.Wait() }
	for _, n := range s.Cluster.Members() {
		loop := &plainLoop{run: s.Run, node: n, stream: plainPrefix + n.Name}
		if err := loop.claim(ctx); err != nil {
			return Strike{Heal: Surely(stop)}, err
		}
		running.Go(func() { loop.renew(ctx) })
	}
	observer, err := s.Site.Connect(ctx, s.Cluster.URL(), nil)
	if err != nil {
		return Strike{Heal: Surely(stop)}, err
	}
	running.Go(func() { s.locateLeaders(ctx, observer) })
	strike, pausing := slow(s), s.fork()
	pauses, endPauses := context.WithCancel(ctx)
	running.Go(func() { stopNodes(pausing, pauses) })
	return Strike{strike.What + ", and nodes pause", strike.Hits, func() error {
		defer stop()
		endPauses()
		err := strike.Heal()
		backoff.Sleep(ctx, s.Lease/2) // keep the plain loops as a baseline until the nodes have caught up
		return err
	}}, nil
}

// pauseNodes pauses one node after another, each for 5 to 25 percent of the lease. Every second pause hits the node
// with the most leaders, and lasts long enough that all clients consider moving.
func (s *Scene) pauseNodes(ctx context.Context) {
	nodes := shuffled(s, s.Cluster.Members())
	for i := 0; backoff.Sleep(ctx, s.Lease/4+s.UpTo(s.Lease/4)) && ctx.Err() == nil; i++ {
		n, least := nodes[i%len(nodes)], s.Lease/20
		if i%2 == 0 {
			n, least = s.nodeWithMostLeaders(), s.Lease/5
		}
		thaw := n.Freeze()
		backoff.Sleep(ctx, least+s.UpTo(s.Lease/4-least))
		thaw()
		s.Count("pauses beside plain loops", 1)
	}
}

func (s *Scene) nodeWithMostLeaders() *rig.Node {
	return slices.MaxFunc(s.Cluster.Members(), func(a, b *rig.Node) int { return s.comparison.leadersOn(a.Name) - s.comparison.leadersOn(b.Name) })
}

// freezeLeaders stops the node with the most leaders for longer than their leases, so that they have to move.
func (s *Scene) freezeLeaders(ctx context.Context) {
	backoff.Sleep(ctx, s.Lease/2+s.UpTo(s.Lease/2))
	n := s.nodeWithMostLeaders()
	s.Count("leaders on a frozen node", s.comparison.leadersOn(n.Name))
	defer s.comparison.ignore(n.Name)()
	defer n.Freeze()()
	backoff.Sleep(ctx, s.Lease*3/2)
}
