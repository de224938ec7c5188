package campaign

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

// On a bad day, everything is slower than the manual's promises allow, and nodes pause as well. The measure is then the
// guide's plain loop, which runs on each node: while those lead on, no other leader may lose its claim.

func (r *Run) badDays() (faults []Fault) {
	add := func(possible bool, name string, slow func(*Scene) Strike) {
		if possible {
			faults = append(faults, Fault{Name: name, Lane: Speed, Strike: func(s *Scene) (Strike, error) { return s.badDay(slow) }})
		}
	}
	add(rig.CanDelaySyncs(), "bad-disks", func(s *Scene) Strike { return s.delayAllSyncs(s.Lease/10 + s.UpTo(s.Lease/10)) })
	add(r.Site.Network != nil, "bad-links", func(s *Scene) Strike { return s.delayClients(s.Lease/20 + s.UpTo(s.Lease/10)) })
	return faults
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

func (s *Scene) badDay(slow func(*Scene) Strike) (Strike, error) {
	ctx, cancel := context.WithCancel(s.Operator.Context)
	var running sync.WaitGroup
	stop := func() { cancel(); running.Wait() }
	for _, n := range s.Cluster.Members() {
		loop := &plainLoop{run: s.Run, stream: "plain_" + n.Name}
		if err := loop.claim(ctx, n); err != nil {
			return Strike{Heal: Surely(stop)}, err
		}
		running.Go(func() { loop.renew(ctx) })
	}
	strike, pausing := slow(s), s.fork()
	running.Go(func() { pausing.pauseNodes(ctx) })
	return Strike{strike.What + ", and nodes pause", strike.Hits, func() error { stop(); return strike.Heal() }}, nil
}

// pauseNodes stops one node after the other, each for 5 to 25 percent of the lease.
func (s *Scene) pauseNodes(ctx context.Context) {
	nodes := shuffled(s, s.Cluster.Members())
	for i := 0; backoff.Sleep(ctx, s.Lease/4+s.UpTo(s.Lease/4)) && ctx.Err() == nil; i++ {
		thaw := nodes[i%len(nodes)].Freeze()
		backoff.Sleep(ctx, s.Lease/20+s.UpTo(s.Lease/5))
		thaw()
		s.Count("pauses beside plain loops", 1)
	}
}

// plainLoop is the loop of docs/guide/leader.md.
type plainLoop struct {
	run    *Run
	stream string
	conn   *pgx.Conn
}

func (l *plainLoop) claim(ctx context.Context, n *rig.Node) (err error) {
	if l.conn, err = l.run.Site.Connect(ctx, n.URL(), nil); err != nil {
		return err
	}
	return rig.Exec(
		fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (lease = '%dms')", l.stream, l.run.Lease.Milliseconds()),
		"CLAIM STREAM "+l.stream+" WITH (renew = 'client')")(ctx, l.conn)
}

// renew records each lapse and each close call as a fault, which excuses other leaders. These renew at other moments, so a
// lapse is recorded a tenth of the lease early.
func (l *plainLoop) renew(ctx context.Context) {
	defer rig.HangUp(l.conn)
	r, timers := l.run, make(map[time.Duration]*time.Timer) // by how early they fire
	for cause, early := range map[string]time.Duration{plainLapse: r.Lease / 10, closeCall: r.Lease/10 + r.Lease/4} {
		timers[early] = time.AfterFunc(r.Lease*3/4-early, func() {
			r.Say("%s: %s", l.stream, cause)
			r.struck.begin(Fault{Name: cause}, r.Now)()
		})
		defer timers[early].Stop()
	}
	for ; ctx.Err() == nil; backoff.Sleep(ctx, r.Lease/10) {
		asked, validMS := time.Now(), int64(0)
		if l.conn.QueryRow(ctx, "RENEW STREAM "+l.stream).Scan(nil, nil, nil, nil, nil, &validMS) != nil {
			continue
		}
		r.Time("a plain RENEW", time.Since(asked))
		for early, timer := range timers {
			timer.Reset(time.Duration(validMS)*time.Millisecond - time.Since(asked) - early)
		}
	}
}
