package rig

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/tools/rig/network"
)

// A Host is one machine of a site.
type Host struct {
	Number int // its number in the network
	site   *Site
	ports  *port.Block // nil unless on loopback
}

const (
	portsOfHost = 4
	firstPort   = 7432 // a host's first port in a network of namespaces
)

// NewHost returns the host with the next number.
func (s *Site) NewHost() (_ *Host, err error) {
	h := &Host{Number: s.hosts, site: s}
	if s.Network == nil {
		if h.ports, err = port.Hold(portsOfHost); err != nil {
			return nil, err
		}
		s.OnClose(h.ports.Close)
	} else if h.Number >= len(s.Network.Places()) {
		return nil, fmt.Errorf("the network has no host %d", h.Number)
	}
	s.hosts++
	return h, nil
}

// Addr returns one of the four addresses at which the host's servers can listen.
func (h *Host) Addr(i int) string {
	if h.ports != nil {
		return h.ports.Addr(i)
	}
	return fmt.Sprint(network.HostIP(h.Number), ":", firstPort+i)
}

// within calls f so that the sockets that f opens, and the processes that f starts, are on this host.
func (h *Host) within(f func() error) error {
	if h.site.Network == nil {
		return f()
	}
	return h.site.Network.Within(h.Number, f)
}

func (h *Host) dial(ctx context.Context, addr string) (conn net.Conn, err error) {
	err = h.within(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
		return err
	})
	return conn, err
}

func (h *Host) listen(i int) (l net.Listener, err error) {
	err = h.within(func() error {
		l, err = net.Listen("tcp", h.Addr(i))
		return err
	})
	return l, err
}

// Run runs a command on the host, and returns what it has printed.
func (h *Host) Run(cmd *exec.Cmd) (string, error) {
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	err := h.within(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", filepath.Base(cmd.Path), err, &out)
	}
	return out.String(), err
}
