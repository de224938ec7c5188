package campaign

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"

	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A Service is a set of processes that a workload runs, each on its own host. It is a violation if one of them exits
// by itself.
type Service struct {
	Name      string // also the name of its lane. Its servers are named like NAME1, and its faults like NAME-kill
	Instances int
	Command   func(*rig.Server) *exec.Cmd // is called for each start, and must not call the server's methods

	// These may be nil.
	Install func(*rig.Server) error                  // is called before the first start
	Data    func(*rig.Server) string                 // returns a directory whose loss the service must survive
	Ready   func(context.Context, *rig.Server) error // whether a deploy may go on to the next server
	Excused func(code int) bool                      // see rig.Server

	KeepsOnlyCopy bool // one copy of Data must survive, so the workload adds its own faults that wipe it

	Servers []*rig.Server // set by StartService
}

// StartService starts the servers, and adds their faults. It does not wait until they serve.
func (r *Run) StartService(v *Service) error {
	for i := range v.Instances {
		host, err := r.Site.NewHost()
		if err != nil {
			return err
		}
		var server *rig.Server
		server = host.NewServer(fmt.Sprint(v.Name, i+1), func() *exec.Cmd { return v.Command(server) })
		server.Excused = v.Excused
		v.Servers = append(v.Servers, server)
	}
	for _, server := range v.Servers { // a second loop, because a command may name all servers
		if v.Install != nil {
			if err := v.Install(server); err != nil {
				return err
			}
		}
		server.Start()
	}
	g, lane := group{r, v.Name + "-", func() []*rig.Server { return v.Servers }, v.Ready}, Lane(v.Name)
	r.AddFaults(g.processFaults(lane)...)
	r.AddFaults(g.linkFaults(lane)...)
	r.AddFaults(v.Fault("deploy", g.deploy),
		g.fault("crash", lane, func(_ *Scene, v *rig.Server) Strike { return On(v, "is killed with its children", v.Crash()) }),
		g.fault("hang", lane, func(_ *Scene, v *rig.Server) Strike { return On(v, "stops with its children", Freeze(v.Family())) }))
	if v.Data != nil && !v.KeepsOnlyCopy {
		r.AddFaults(v.Fault("wipe", func(s *Scene) (Strike, error) { return v.Wipe(s, s.Victim(v.Servers)) }),
			v.Fault("wipe-all", func(s *Scene) (Strike, error) { return v.Wipe(s, v.Servers...) }))
	}
	return nil
}

// Fault returns a fault in the service's lane. The fault's name is prefixed with the service's name.
func (v *Service) Fault(name string, strike func(*Scene) (Strike, error)) Fault {
	return Fault{Name: v.Name + "-" + name, Lane: Lane(v.Name), Strike: strike}
}

// Wipe kills servers, and deletes their data.
func (v *Service) Wipe(s *Scene, servers ...*rig.Server) (st Strike, err error) {
	st = s.kill(servers...)
	st.What += ", and delete the data"
	for _, server := range servers {
		err = errors.Join(err, rig.Remove(v.Data(server)))
	}
	return st, err
}

// Freeze stops some of a server's processes until thaw is called.
func Freeze(f pgrig.Family) (thaw func()) {
	f.Signal(syscall.SIGSTOP)
	return func() { f.Signal(syscall.SIGCONT) }
}
