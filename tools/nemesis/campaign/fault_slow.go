package campaign

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

// slowFaults returns the faults that make all nodes slow, including nodes that restart meanwhile. Their delays are
// fractions of the run's lease. With the faults slow-*, a sync and a round trip take up to a twentieth of the lease.
// With crawl-*, an append takes up to a quarter.
func (r *Run) slowFaults() (faults []Fault) {
	add := func(possible bool, name string, strike func(*Scene) Strike) {
		if possible {
			faults = append(faults, Fault{Name: name, Lane: Speed, Strike: func(s *Scene) (Strike, error) { return strike(s), nil }})
		}
	}
	percent, switched := r.Lease/100, r.Site.Network != nil
	add(true, "slow-quota", func(s *Scene) Strike { return s.stutter(percent*4/5, percent/5) })
	add(true, "slow-cpus", func(s *Scene) Strike { return s.stutter(4*percent, percent) })
	add(true, "crawl-cpus", func(s *Scene) Strike { return s.stutter(7*percent, percent) })
	add(switched, "slow-links", func(s *Scene) Strike { return s.delayAllLinks(percent) })
	add(switched, "crawl-links", func(s *Scene) Strike { return s.delayAllLinks(3 * percent) })
	add(rig.CanDelaySyncs(), "slow-disks", func(s *Scene) Strike { return s.delayAllSyncs(2 * percent) })
	add(rig.CanDelaySyncs(), "crawl-disks", func(s *Scene) Strike { return s.delayAllSyncs(7 * percent) })
	return faults
}

// onAllNodes calls the function hurt for each node, again and again, until the strike is healed.
func (s *Scene) onAllNodes(what string, hurt func(context.Context, *Scene, *rig.Node)) Strike {
	ctx, cancel := context.WithCancel(s.Operator.Context)
	var hurting sync.WaitGroup
	for _, n := range s.Cluster.Nodes {
		s := s.fork()
		hurting.Go(func() {
			for ctx.Err() == nil {
				hurt(ctx, s, n)
			}
		})
	}
	return Strike{"all nodes " + what, Servers(s.Cluster.Nodes...), Surely(cancel, hurting.Wait)}
}

// stutter stops and continues each node. The stops vary by a quarter, so that the nodes do not stay in step.
func (s *Scene) stutter(stopped, running time.Duration) Strike {
	what := fmt.Sprintf("stand still for %v and run for %v", stopped, running)
	return s.onAllNodes(what, func(ctx context.Context, s *Scene, n *rig.Node) {
		thaw := n.Freeze()
		backoff.Sleep(ctx, stopped*3/4+s.UpTo(stopped/2))
		thaw()
		backoff.Sleep(ctx, running)
	})
}

func (s *Scene) delayAllSyncs(delay time.Duration) Strike {
	return s.onAllNodes(fmt.Sprint("take ", delay, " to sync"), func(ctx context.Context, s *Scene, n *rig.Node) {
		pid := n.PID()
		lift, err := n.DelaySyncs(ctx, delay)
		defer lift()
		if ctx.Err() == nil {
			s.check(err)
		}
		for backoff.Sleep(ctx, 100*time.Millisecond) && n.PID() == pid {
		}
	})
}

// delayAllLinks delays the packets on all links, including those of the clients.
func (s *Scene) delayAllLinks(delay time.Duration) Strike {
	rule := &network.Rule{Link: func(int, int) bool { return true }, Delay: delay}
	return Strike{fmt.Sprint("all links have delays of up to ", delay), Servers(s.Cluster.Nodes...), Surely(s.Site.Network.Impose(rule))}
}
