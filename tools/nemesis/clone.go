package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// The faults of this file start an impostor: a process that has the name of a node, but has
// forgotten what that node has promised and acknowledged. It must never serve.

// clone starts a copy of a node's data directory on another host, beside the node.
func clone(s *scene) (strike, error) {
	twin := s.cluster.newClone(s.snapshot.of, s.snapshot.disk)
	unwatch := s.watchImpostor(twin, twin.name)
	twin.supervise()
	return strike{what: fmt.Sprintf("beside %s runs a copy, %s", s.snapshot.of.name, s.snapshot.how), heal: func() error {
		defer s.countExits(twin)
		defer twin.retire()
		return unwatch()
	}}, nil
}

// rollBack starts a node from an old snapshot of its disk. That counts as a lost disk.
func rollBack(s *scene) (strike, error) {
	return s.impersonate(s.snapshot.of, s.snapshot.disk, "starts from an old snapshot, "+s.snapshot.how)
}

// impersonate starts a node with the data of another disk, or with none if that is nil. The fault
// ends with the replacement of the node.
func (s *scene) impersonate(n *node, from *disk, what string) (strike, error) {
	n.setOutcast(true)
	up := n.off()
	if err := s.operator.insist("restore "+n.name, func() error { return n.restore(from) }); err != nil {
		return strike{}, err // the disk may be full for a while
	}
	unwatch := s.watchImpostor(n, n.name+", which "+what+",")
	up()
	return strike{what: n.name + " " + what, hits: []int{n.number}, heal: func() error {
		if err := unwatch(); err != nil {
			return err
		}
		return s.replace(n, n.off())
	}}, nil
}

// refusalPatience is how much longer an impostor is watched if it has not ended yet. On a busy
// machine it may hardly have started when its fault is over.
const refusalPatience = 10 * time.Second

// watchImpostor tries to be served by an impostor until unwatch, which reports if it was.
func (s *scene) watchImpostor(n *node, who string) (unwatch func() error) {
	ctx, cancel := context.WithCancel(s.operator.ctx)
	name, refusals := s.someStream().Name, n.refusals.Load()
	probes := map[string]func(context.Context) error{
		"is ready":                    func(ctx context.Context) error { return s.cluster.ready(ctx, n) },
		"answers a linearizable read": s.cluster.probe(n, "SELECT max(entry_id) FROM "+name),
		"grants a claim":              s.cluster.probe(n, "CLAIM STREAM "+name+" FORCE"),
		"changes the catalog":         s.cluster.probe(n, "CREATE STREAM impostor"),
	}
	served := make(chan error, len(probes))
	var probing sync.WaitGroup
	for what, probe := range probes {
		probing.Go(func() {
			for pause(ctx, 100*time.Millisecond) == nil {
				if probe(ctx) == nil {
					served <- fmt.Errorf("%s %s", who, what)
					return
				}
			}
		})
	}
	return func() (err error) {
		for end := time.Now().Add(refusalPatience); n.refusals.Load() == refusals && len(served) == 0 && time.Now().Before(end); {
			if pause(ctx, 100*time.Millisecond) != nil {
				break
			}
		}
		cancel()
		probing.Wait()
		for len(served) > 0 {
			err = errors.Join(err, <-served)
		}
		return err
	}
}

// probe returns a function that runs a statement on a node.
func (c *cluster) probe(n *node, sql string) func(context.Context) error {
	return func(ctx context.Context) error {
		conn, err := c.connectTo(ctx, n, standby)
		if err != nil {
			return err
		}
		defer drop(conn)
		_, err = conn.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
		return err
	}
}
