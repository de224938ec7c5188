package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/tools/rig/network"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const count = 3 // of nodes, and of instances

// A world is the nodes, the example's instances, and the network between them.
type world struct {
	nodes, instances []*server
	url              string                 // of the nodes
	rig              *pgrig.Rig             // nil unless the instances are PostgreSQL
	network          *network.Network       // nil on loopback
	ports            *port.Block            // on loopback
	leader           atomic.Pointer[server] // the instance that acknowledged the latest write
	lease            time.Duration          // of the instances; most faults outlast it
	fail             func(error)            // ends the campaign
}

// A server is a node or an instance. Only one goroutine at a time starts and ends it.
type server struct {
	name      string
	host      int    // in the network
	addr      string // for its clients
	data, log string // paths
	command   []string

	process *launch.Process // nil before the first start
	ending  *atomic.Bool    // process is meant to end
}

// openWorld builds the programs and starts them. It does not wait until they serve.
func openWorld(cfg config, dir string, fail func(error)) (*world, error) {
	walle, program, err := buildPrograms(cfg, dir)
	if err != nil {
		return nil, err
	}
	w := &world{lease: cfg.lease, fail: fail}
	if cfg.example.isPostgres() {
		if w.rig, err = pgrig.Open(dir, program); err != nil {
			return nil, err
		}
	}
	if cfg.loopback {
		w.ports, err = port.Hold(2 * 2 * count)
	} else if w.network, err = network.Open(2*count, nil); err != nil {
		err = fmt.Errorf("%w; run as root, or with -loopback", err)
	}
	if err != nil {
		return nil, err
	}

	var founders, hosts []string
	for i := 1; i <= count; i++ {
		n := w.newServer(dir, fmt.Sprint("n", i), i)
		w.nodes = append(w.nodes, n)
		w.instances = append(w.instances, w.newServer(dir, fmt.Sprint("i", i), count+i))
		founders, hosts = append(founders, n.name+"="+w.addr(i, 1)), append(hosts, n.addr)
	}
	for _, n := range w.nodes {
		n.command = []string{walle, "start", "--node", n.name, "--data", n.data, "--insecure", "--sql", n.addr,
			"--peer", w.addr(n.host, 1), "--http", "127.0.0.1:0", "--cluster", strings.Join(founders, ",")}
	}
	w.url = "postgres://walle@" + strings.Join(hosts, ",") + "/walle?sslmode=disable"
	for _, s := range w.instances {
		s.command = []string{program, "-url", w.url, "-listen", s.addr, "-dir", s.data, "-lease", w.lease.String()}
		if w.rig != nil {
			args := w.rig.Supervisor(w.url, postgresStream, s.name, s.addr, "--lease", w.lease.String())
			s.command = append([]string{w.rig.Walle}, args...)
		}
		s.command = append(s.command, cfg.example.flags...)
	}
	w.start(slices.Concat(w.nodes, w.instances)...)
	return w, nil
}

func (w *world) newServer(dir, name string, host int) *server {
	path := filepath.Join(dir, name)
	return &server{name: name, host: host, addr: w.addr(host, 0), data: path, log: path + ".log"}
}

// addr returns address 0 or 1 of a host.
func (w *world) addr(host, i int) string {
	if w.network == nil {
		return w.ports.Addr(2*(host-1) + i)
	}
	return fmt.Sprintf("%s:%d", network.HostIP(host), 7432+i)
}

func (w *world) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	if w.network == nil {
		return new(net.Dialer).DialContext(ctx, kind, addr)
	}
	return w.network.Dial(ctx, kind, addr)
}

// within calls start on a host. The clients are on host 0.
func (w *world) within(host int, start func() error) error {
	if w.network == nil {
		return start()
	}
	return w.network.Within(host, start)
}

// start starts servers. The campaign fails if one of them ends by itself.
func (w *world) start(servers ...*server) {
	for _, s := range servers {
		cmd := exec.Command(s.command[0], s.command[1:]...)
		if w.rig != nil && slices.Contains(w.instances, s) {
			cmd = w.rig.Command(context.Background(), s.command[0], s.command[1:]...)
		}
		var p *launch.Process
		err := w.within(s.host, func() (err error) {
			p, err = launch.Start(cmd, s.log)
			return err
		})
		if err != nil {
			w.fail(err)
			continue
		}
		ending := new(atomic.Bool)
		s.process, s.ending = p, ending
		go func() {
			if err := p.Wait(); !ending.Load() {
				w.fail(fmt.Errorf("%s ended by itself (%v):\n%s", s.name, err, launch.Tail(s.log)))
			}
		}()
	}
}

func (w *world) kill(servers ...*server) {
	for _, s := range servers {
		if s.process != nil {
			s.ending.Store(true)
			s.process.Kill()
		}
	}
}

func (w *world) signal(s *server, sig syscall.Signal) {
	if s.process != nil {
		w.must(s.process.Signal(sig))
	}
}

// stop ends a server cleanly.
func (w *world) stop(ctx context.Context, s *server) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s.ending.Store(true)
	return s.process.End(ctx, syscall.SIGTERM)
}

func (w *world) must(err error) {
	if err != nil {
		w.fail(err)
	}
}

func (w *world) close() error {
	w.kill(slices.Concat(w.instances, w.nodes)...)
	if w.network == nil {
		return w.ports.Close()
	}
	return w.network.Close()
}
