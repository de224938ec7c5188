package campaign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A group is a set of servers of one kind: the nodes, or the servers of a Service. The faults of processes and links
// apply to any group.
type group struct {
	run     *Run
	prefix  string // the prefix of its faults' names
	servers func() []*rig.Server
	ready   func(context.Context, *rig.Server) error // whether a deploy may go on to the next server; may be nil
}

func (r *Run) nodeGroup() group {
	return group{
		run:     r,
		servers: func() []*rig.Server { return Servers(r.Cluster.Members()...) },
		ready:   func(ctx context.Context, s *rig.Server) error { return r.nodeOf(s).Check(ctx, "/readyz?caught_up") },
	}
}

// fault returns a Fault that cannot fail. The Fault calls the function strike with a victim chosen from the group.
func (g group) fault(name string, lane Lane, strike func(s *Scene, victim *rig.Server) Strike) Fault {
	return Fault{Name: g.prefix + name, Lane: lane, Strike: func(s *Scene) (Strike, error) {
		return strike(s, s.Victim(g.servers())), nil
	}}
}

func (g group) processFaults(lane Lane) []Fault {
	return []Fault{
		g.fault("kill", lane, func(s *Scene, v *rig.Server) Strike { return s.kill(v) }),
		g.fault("kill-leader", lane, func(s *Scene, _ *rig.Server) Strike { return s.kill(s.Leader(g.servers())) }),
		g.fault("kill-all", lane, func(s *Scene, _ *rig.Server) Strike { return s.kill(g.servers()...) }),
		g.fault("term", lane, func(_ *Scene, v *rig.Server) Strike { return On(v, "gets SIGTERM", v.Down(syscall.SIGTERM)) }),
		g.fault("pause", lane, func(_ *Scene, v *rig.Server) Strike { return On(v, "gets SIGSTOP", v.Freeze()) }),
	}
}

// On returns a Strike that affects one server.
func On(victim *rig.Server, what string, heal func()) Strike {
	return Strike{victim.Name + " " + what, []*rig.Server{victim}, Surely(heal)}
}

func killMajority(s *Scene) (Strike, error) { return s.kill(Servers(s.majority()...)...), nil }

// kill kills servers at the same time, and returns when they have ended.
func (s *Scene) kill(servers ...*rig.Server) Strike {
	var ups []func()
	for _, server := range servers {
		ups = append(ups, server.Down(syscall.SIGKILL))
	}
	for _, server := range servers {
		_ = server.AwaitEnd() // the site itself reports any failure that preceded the signal
	}
	if !slices.ContainsFunc(s.Cluster.Members(), func(n *rig.Node) bool { return !slices.Contains(servers, n.Server) }) {
		s.noteRestart()
	}
	return Strike{fmt.Sprint("kill -9 ", servers), servers, Surely(func() { s.startInTurn(ups) })}
}

// noteRestart records, in the history of each stream, that no node is running at this moment.
func (r *Report) noteRestart() {
	r.mu.Lock()
	records := r.records
	r.mu.Unlock()
	for _, record := range records {
		if record, ok := record.(*history.Stream); ok {
			record.Restarted(r.Now())
		}
	}
}

// startInTurn lets servers start one after the other, in random order.
func (s *Scene) startInTurn(ups []func()) {
	for i, up := range shuffled(s, ups) {
		if i > 0 {
			s.Wait(s.UpTo(s.FaultTime / 3))
		}
		up()
	}
}

// cutPower ends nodes like a power failure: everything that they have not synced is lost.
func (s *Scene) cutPower(nodes ...*rig.Node) (st Strike, err error) {
	st = s.kill(Servers(nodes...)...)
	st.What = fmt.Sprint(nodes, " lose their power")
	for _, n := range nodes {
		err = errors.Join(err, n.Disk.CutPower())
	}
	return st, err
}

// deploy restarts one server after the other. Each has to end cleanly.
func (g group) deploy(s *Scene) (Strike, error) {
	servers := g.servers()
	for _, server := range servers {
		up, err := server.Stop()
		s.Wait(s.Lasts / time.Duration(len(servers)))
		up()
		if err == nil && g.ready != nil {
			err = s.Operator.Insist(server.Name+" is back", func() error { return g.ready(s.Operator.Context, server) })
		}
		if err != nil {
			return Strike{}, err
		}
	}
	return Strike{What: fmt.Sprint(servers, " were restarted in turn")}, nil
}
