package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"
)

// A snapshot is a copy of a node's disk.
type snapshot struct {
	of   *node
	disk *disk
	how  string // it was taken
}

// takeSnapshot copies the disk of a node, and returns when all other nodes can tell that the copy
// is old. Nothing is promised of a copy that they cannot tell from its original.
func takeSnapshot(s *scene) error {
	n, to := s.someNode(), &disk{dir: filepath.Join(s.cluster.cfg.dir, "snapshot")}
	how, stop := "taken while it was off", n.off
	if s.rand.IntN(2) == 0 {
		how, stop = "taken while it ran", n.freeze
	}
	s.snapshot = snapshot{n, to, how}
	err := s.operator.insist("copy the disk of "+n.name, func() error {
		if err := os.RemoveAll(to.dir); err != nil {
			return err
		}
		resume := stop()
		defer resume()
		return n.disk.copyTo(to.data())
	})
	if err != nil {
		return err
	}
	if err := s.operator.advance(n); err != nil {
		return err
	}
	return s.operator.awaitRemembered(n)
}

// advance makes a node acknowledge an entry. Clients may not do so: it may have no replicas.
func (o *operator) advance(n *node) error {
	err := o.anywhere("append on "+n.name, func(ctx context.Context, conn *pgx.Conn) error {
		for _, sql := range []string{
			fmt.Sprintf("CREATE STREAM IF NOT EXISTS advance WITH (members = '{%s}', lease = '%dms')", n.name, lease.Milliseconds()),
			"CLAIM STREAM advance FORCE",
			"INSERT INTO advance VALUES ('x')",
		} {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return o.execute("DROP STREAM IF EXISTS advance")
}

// rememberAfter is more than a node takes to store what it has seen of another one.
const rememberAfter = 3 * time.Second

// awaitRemembered waits until every node has had an answer from n, and the time to store that.
// walle.nodes.alive would not do: it may stand for a connection to a process that has ended.
func (o *operator) awaitRemembered(n *node) error {
	what := "all nodes hear from " + n.name
	heard := noRows(fmt.Sprintf("SELECT name || ' does not answer' FROM walle.nodes WHERE name = '%s' AND free_bytes IS NULL", n.name))
	if err := o.everywhere(what, heard); err != nil {
		return err
	}
	if err := pause(o.ctx, rememberAfter); err != nil {
		return err
	}
	return o.everywhere(what, heard) // a node that was killed meanwhile may have forgotten it
}
