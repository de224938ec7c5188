package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The faults of this file move replicas. Most do not wait for the copies, so the next fault, which
// may be a lost disk, strikes while they are incomplete.

// changeMembers moves a stream to any nodes. Later it may take that back, or leave the choice
// of nodes to the cluster again.
func changeMembers(s *scene) (strike, error) {
	var target *stream
	var sql string
	err := s.operator.anywhere("change members", func(ctx context.Context, conn *pgx.Conn) error {
		target = s.someStream() // the last one may be moving already
		members := strings.ReplaceAll(names(s.shuffled()[:target.replicas]), " ", "")
		sql = fmt.Sprintf("ALTER STREAM %s SET (members = '{%s}')", target.Name, members)
		return statement(sql)(ctx, conn)
	})
	if err != nil {
		return strike{}, err
	}
	then := []string{"", "CANCEL", "RESET (members)"}[s.rand.IntN(3)]
	return strike{what: sql, hits: target.writers(), heal: func() error {
		if then == "" {
			return nil
		}
		return s.operator.anywhere(then, unlessRefused(statement(fmt.Sprintf("ALTER STREAM %s %s", target.Name, then))))
	}}, nil
}

// unlessRefused lets a step succeed if it is refused because a change is under way, or is over.
func unlessRefused(do step) step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		err := do(ctx, conn)
		if code := codeOf(err); code == "55006" || code == "55000" {
			return nil
		}
		return err
	}
}

// addReplica gives a stream one more replica for a while. It waits until the stream has its usual
// number again, because the cluster may take back a change that is not complete.
func addReplica(s *scene) (strike, error) {
	target := s.someStream()
	set := func(replicas int) string {
		return fmt.Sprintf("ALTER STREAM %s SET (replicas = %d)", target.Name, replicas)
	}
	more, usual := set(target.replicas+1), set(target.replicas)
	complete := noRows(fmt.Sprintf("SELECT state || '. ' || detail FROM walle.changes WHERE stream = '%s'", target.Name),
		fmt.Sprintf("SELECT replicas || ' replicas' FROM walle.streams WHERE name = '%s' AND replicas <> %d", target.Name, target.replicas))
	return strike{what: more, hits: target.writers(), heal: func() error {
		return s.operator.anywhere(usual, func(ctx context.Context, conn *pgx.Conn) error {
			if err := statement(usual)(ctx, conn); err != nil {
				return err
			}
			return complete(ctx, conn)
		})
	}}, s.operator.execute(more)
}

// drainInVain begins to drain a node, and takes that back.
func drainInVain(s *scene) (strike, error) {
	return s.drain(func(n *node) error { return s.operator.execute("ALTER NODE " + n.name + " CANCEL") })
}

// decommission drains a node completely, drops it, and adds a new one in its place.
func decommission(s *scene) (strike, error) {
	return s.drain(func(n *node) error {
		drained := noRows(fmt.Sprintf("SELECT format('%%s is %%s, with %%s streams', name, state, streams) "+
			"FROM walle.nodes WHERE name = '%s' AND state <> 'drained'", n.name))
		if err := s.operator.anywhere("drain "+n.name, drained); err != nil {
			return err
		}
		n.setOutcast(true) // it ends when it learns that it is dropped
		if err := s.operator.anywhere("drop "+n.name, unlessDropped(statement("DROP NODE "+n.name))); err != nil {
			return err
		}
		return s.rejoin(n, n.off())
	})
}

// drain begins to drain a node. The fault ends with then.
func (s *scene) drain(then func(*node) error) (strike, error) {
	n := s.someNode()
	sql := "ALTER NODE " + n.name + " DRAIN"
	return strike{what: sql, hits: []int{n.number}, heal: func() error { return then(n) }}, s.operator.execute(sql)
}
