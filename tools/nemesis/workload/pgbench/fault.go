package pgbench

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// faults returns the faults that are specific to PostgreSQL. They are in addition to the faults that every Service
// has.
func (w *Workload) faults() []campaign.Fault {
	v := &w.service
	faults := []campaign.Fault{v.Fault("kill-backend", w.killBackend), v.Fault("pause-server", w.pauseServer), v.Fault("switch", w.switchOver)}
	if w.run.Site.Network != nil {
		faults = append(faults, v.Fault("alone", w.leaveAlone), v.Fault("lose-primary", w.losePrimary))
	}
	return faults
}

// killBackend kills a postmaster or one of its children, but not the supervisor.
func (w *Workload) killBackend(s *campaign.Scene) (campaign.Strike, error) {
	victim := s.Victim(w.service.Servers)
	if server := victim.Family().Server(); len(server) > 0 {
		pgrig.Family{campaign.Pick(s, []int{server[0], campaign.Pick(s, server)})}.Signal(syscall.SIGKILL)
	}
	return campaign.On(victim, "loses a process of its server", func() {}), nil
}

func (w *Workload) pauseServer(s *campaign.Scene) (campaign.Strike, error) {
	victim := s.Victim(w.service.Servers)
	return campaign.On(victim, "has a server that gets SIGSTOP", campaign.Freeze(victim.Family().Server())), nil
}

func (w *Workload) switchOver(s *campaign.Scene) (campaign.Strike, error) {
	_, err := s.Cluster.Walle(s.Operator.Context, "postgres", "switch", "--timeout=5s", stream)
	return campaign.Strike{What: fmt.Sprint("completed: ", err == nil)}, nil
}

// leaveAlone cuts a server off from the nodes, and from the other servers.
func (w *Workload) leaveAlone(s *campaign.Scene) (campaign.Strike, error) {
	return s.Isolate(s.Victim(w.service.Servers), w.service.Servers...), nil
}

// losePrimary cuts the primary off from the nodes, and deletes its data before it can send any more WAL. Any commit
// that it has acknowledged too early is then lost. Other faults can take minutes to expose the same bug.
func (w *Workload) losePrimary(s *campaign.Scene) (campaign.Strike, error) {
	primary := s.Leader(w.service.Servers)
	cut := s.Isolate(primary)
	s.Wait(s.Lease / 2)
	st, err := w.service.Wipe(s, primary)
	s.Wait(2 * s.Lease) // wait until its claim has ended, so that no late packet counts
	return st, errors.Join(err, cut.Heal())
}
