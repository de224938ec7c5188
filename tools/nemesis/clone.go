package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// The faults of this file start an impostor: a process that has the name of a node, but has
// forgotten what that node has promised and acknowledged. It must never serve.

// clone starts a copy of a node's data directory on another host, beside the node.
func clone(s *scene) (strike, error) {
	original := s.someNode()
	dir, err := s.snapshot(original)
	if err != nil {
		return strike{}, err
	}
	twin := s.cluster.newClone(original, &disk{dir: dir})
	twin.supervise()
	unwatch := s.watchImpostor(twin, "the clone of "+original.name)
	return strike{what: "a copy of " + original.name + " runs beside it", heal: func() error {
		err := unwatch()
		twin.retire()
		for _, e := range twin.takeExits() {
			if e.strange {
				err = errors.Join(err, fmt.Errorf("the clone of %s ended, %s:\n%s", original.name, e.how, e.why))
			}
		}
		return err
	}}, nil
}

// rollBack starts a node from an old snapshot of its disk. That counts as a lost disk.
func rollBack(s *scene) (strike, error) {
	n := s.someNode()
	dir, err := s.snapshot(n)
	if err != nil {
		return strike{}, err
	}
	return s.impersonate(n, dir, "starts from an old snapshot")
}

// impersonate starts a node with the data of a snapshot, or with none if that is "". The fault
// ends with the replacement of the node.
func (s *scene) impersonate(n *node, snapshot, what string) (strike, error) {
	n.setOutcast(true)
	up := n.off()
	if err := s.operator.insist("restore "+n.name, func() error { return n.restore(snapshot) }); err != nil {
		return strike{}, err // the disk may be full for a while
	}
	up()
	unwatch := s.watchImpostor(n, n.name+", which "+what+",")
	return strike{what: n.name + " " + what, hits: []int{n.number}, heal: func() error {
		if err := unwatch(); err != nil {
			return err
		}
		return s.replace(n, n.off())
	}}, nil
}

// snapshot copies the disk of a node, and returns the directory of the copy when all other nodes
// can tell that it is old: they have met the node after a later start. Nothing is promised of a
// copy that no node can tell from its original.
func (s *scene) snapshot(n *node) (dir string, err error) {
	dir = filepath.Join(s.cluster.cfg.dir, "snapshot")
	if err := os.RemoveAll(dir); err != nil {
		return "", err
	}
	if err := s.operator.awaitMet(); err != nil { // so no connection to an earlier process is left
		return "", err
	}
	up := n.off()
	err = n.disk.snapshot(filepath.Join(dir, "data"))
	up()
	if err != nil {
		return "", err
	}
	return dir, s.operator.awaitHeardFrom(n)
}

// awaitHeardFrom waits until every node has had an answer from the present process of n.
// walle.nodes.alive would not do: it may stand for a connection to a process that has ended.
func (o *operator) awaitHeardFrom(n *node) error {
	return o.everywhere("all nodes hear from "+n.name, noRows(
		fmt.Sprintf("SELECT name || ' does not answer' FROM walle.nodes WHERE name = '%s' AND free_bytes IS NULL", n.name)))
}

// watchImpostor tries to be served by an impostor until unwatch, which reports if it was.
func (s *scene) watchImpostor(n *node, who string) (unwatch func() error) {
	ctx, cancel := context.WithCancel(s.operator.ctx)
	name := s.someStream().Name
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
