package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// DemoNodes controls the nodes of a running demo, which can be stopped and started again. It is safe for concurrent
// use.
type DemoNodes struct {
	demo    *Demo
	configs []Config
	servers []atomic.Pointer[server] // nil while a node is stopped
	// alive is cancelled as soon as any node cannot continue, with that node's cause.
	alive context.Context
	kill  context.CancelCauseFunc

	mu    sync.Mutex // is held while nodes start or stop, and guards ended
	ended bool
}

func newDemoNodes(d *Demo, servers []*server) *DemoNodes {
	n := &DemoNodes{demo: d, servers: make([]atomic.Pointer[server], len(servers))}
	n.alive, n.kill = context.WithCancelCause(context.Background())
	for i, s := range servers {
		n.configs = append(n.configs, s.cfg)
		n.watch(s)
		n.servers[i].Store(s)
	}
	return n
}

func (n *DemoNodes) watch(s *server) {
	context.AfterFunc(s.alive, func() { n.kill(context.Cause(s.alive)) })
}

// Names lists the names of the nodes. It does not take the names from the nodes' configurations, because the node of a
// one-node demo has no name there.
func (n *DemoNodes) Names() (names []string) {
	for i := range n.configs {
		names = append(names, demoNode(i))
	}
	return names
}

// Addresses lists the nodes' addresses for clients.
func (n *DemoNodes) Addresses() (addresses []string) {
	for _, cfg := range n.configs {
		addresses = append(addresses, cfg.SQL)
	}
	return addresses
}

// Running reports whether a node has started, and has not been told to stop.
func (n *DemoNodes) Running(name string) bool {
	i := slices.Index(n.Names(), name)
	return i >= 0 && n.servers[i].Load() != nil
}

// Stop shuts a node down. It does nothing if the node is stopped already.
func (n *DemoNodes) Stop(name string) error {
	return n.change(name, func(i int) error {
		if s := n.servers[i].Swap(nil); s != nil {
			return s.close()
		}
		return nil
	})
}

// Start starts a node. It does nothing if the node is running already.
func (n *DemoNodes) Start(ctx context.Context, name string) error {
	return n.change(name, func(i int) error {
		if n.servers[i].Load() != nil {
			return nil
		}
		s := newServer(n.configs[i], n.demo.Log.With("node", name))
		n.watch(s)
		if err := s.open(ctx); err != nil {
			return errors.Join(s.closeAfter(ctx, err), ctx.Err())
		}
		n.servers[i].Store(s)
		return nil
	})
}

func (n *DemoNodes) change(name string, change func(i int) error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.Index(n.Names(), name)
	switch {
	case n.ended:
		return errors.New("the demo has ended")
	case i < 0:
		return fmt.Errorf("the demo has no node %q", name)
	}
	return change(i)
}

// wait returns nil when ctx ends or the cluster refuses a node, and an error when a node has died.
func (n *DemoNodes) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-n.alive.Done():
	}
	if fatal, ok := errors.AsType[*FatalError](context.Cause(n.alive)); ok {
		return fatal
	}
	return nil
}

// closeAfter closes the nodes that run, like server.closeAfter.
func (n *DemoNodes) closeAfter(ctx context.Context, err error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended = true
	for i := len(n.servers) - 1; i >= 0; i-- {
		if s := n.servers[i].Swap(nil); s != nil {
			err = s.closeAfter(ctx, err)
		}
	}
	return err
}
