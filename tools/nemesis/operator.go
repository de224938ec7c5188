package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// An operator changes the cluster as docs/operations/nodes.md says. Other faults strike meanwhile, so
// it repeats each step until it succeeds, each time on any node.
type operator struct {
	ctx      context.Context // outlasts the schedule, because a procedure that has begun is completed
	cluster  *cluster
	patience time.Duration // for one step
	say      func(format string, args ...any)
}

// answerPatience is how long the operator waits for an answer. It is longer than any fault lasts:
// a statement that was given up in a paused node would take effect after later ones.
const answerPatience = time.Minute

// A step is something that the operator does in a session.
type step func(ctx context.Context, conn *pgx.Conn) error

// insist repeats try until it succeeds. It gives up after the operator's patience, or at a bug.
func (o *operator) insist(what string, try func() error) error {
	const often, remind = 300 * time.Millisecond, 30 * time.Second
	began := time.Now()
	for said := began; ; {
		err := try()
		switch waited := time.Since(began).Round(time.Second); {
		case err == nil:
			return nil
		case isBug(err) || errors.Is(err, errHopeless) || waited > o.patience:
			return fmt.Errorf("%s: after %v: %w", what, waited, err)
		case time.Since(said) > remind:
			said = time.Now()
			o.say("%s: waiting for %v: %v", what, waited, err)
		}
		if err := pause(o.ctx, often); err != nil {
			return err
		}
	}
}

// on does a step once, on one node.
func (o *operator) on(n *node, do step) error {
	ctx, cancel := context.WithTimeout(o.ctx, 2*patience)
	defer cancel()
	conn, err := o.cluster.connect(ctx, n.number, nil)
	if err == nil {
		defer closeSession(conn)
		ctx, cancel := context.WithTimeout(o.ctx, answerPatience)
		defer cancel()
		err = do(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("on %s: %w", n.name, err)
	}
	return nil
}

// anywhere repeats a step until it succeeds on some node. Its choices are not those of the seed,
// since their number depends on timing.
func (o *operator) anywhere(what string, do step) error {
	return o.insist(what, func() error {
		for {
			if n := o.cluster.nodes[rand.IntN(len(o.cluster.nodes))]; n.isMember() && !n.isOutcast() {
				return o.on(n, do)
			}
		}
	})
}

// everywhere repeats a step on each member until it succeeds there.
func (o *operator) everywhere(what string, do step) error {
	for _, n := range o.cluster.members() {
		if err := o.insist(what, func() error { return o.on(n, do) }); err != nil {
			return err
		}
	}
	return nil
}

// execute repeats a statement until it succeeds on some node.
func (o *operator) execute(sql string) error { return o.anywhere(sql, statement(sql)) }

func statement(sql string) step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql)
		return err
	}
}

// noRows is a step that fails if one of the queries returns rows. Each row describes a problem.
func noRows(queries ...string) step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for _, query := range queries {
			problems, err := texts(ctx, conn, query)
			if err != nil {
				return err
			}
			if len(problems) > 0 {
				return errors.New(strings.Join(problems[:min(len(problems), 5)], "; ") + fmt.Sprintf(" (%d rows)", len(problems)))
			}
		}
		return nil
	}
}

// texts runs a query with one column of text.
func texts(ctx context.Context, conn *pgx.Conn, query string, args ...any) ([]string, error) {
	rows, err := conn.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// lagUnderLoad is the documented "few entries" by which a replica may be behind during appends.
const lagUnderLoad = 50

// copiesComplete is the documented check that another disk may be lost.
func copiesComplete(lag int) step {
	return noRows(
		"SELECT format('%s moves from %s to %s: %s, missing %s. %s', stream, old_members, members, state, missing, detail) FROM walle.changes",
		"SELECT format('%s on %s: reached %s, flush %s, missing %s, lag %s', stream, node, reached, flush, missing, lag) FROM walle.replicas "+
			fmt.Sprintf("WHERE missing > 0 OR lag > %d OR flush IS NULL", lag))
}

// awaitMet waits until each node has been connected to all others, and knows their addresses.
func (o *operator) awaitMet() error {
	var nodes []string
	for _, n := range o.cluster.nodes {
		nodes = append(nodes, fmt.Sprintf("('%s', '%s')", n.name, n.peer))
	}
	return o.everywhere("all nodes meet", noRows(
		"SELECT format('%s is not connected at %s', name, addr) FROM (VALUES "+strings.Join(nodes, ", ")+") AS n (name, addr) "+
			"WHERE (name, addr) NOT IN (SELECT name, peer_addr FROM walle.nodes WHERE alive)"))
}
