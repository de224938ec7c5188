package campaign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig"
)

// The faults of this file move replicas. Most of them do not wait until the new copies are complete. So the next fault,
// which may be a lost disk, strikes during the move.

// changeMembers moves a stream to random nodes. When the fault ends, it may cancel the move, or let the cluster choose
// the members again.
func changeMembers(s *Scene) (Strike, error) {
	var target Stream
	var sql string
	err := s.Operator.Anywhere("change members", func(ctx context.Context, conn *pgx.Conn) error {
		target = Pick(s, s.streams) // choose anew in each try, because the previous stream may already be moving
		sql = fmt.Sprintf("ALTER STREAM %s SET (%s)", target.Name, membersOption(shuffled(s, s.Cluster.Nodes)[:target.Replicas]))
		return rig.Exec(sql)(ctx, conn)
	})
	if err != nil {
		return Strike{}, err
	}
	then := []string{"", "CANCEL", "RESET (members)"}[s.Rand.IntN(3)]
	return Strike{What: sql, Hits: Servers(s.Cluster.Nodes...), Heal: func() error {
		if then == "" {
			return nil
		}
		// The statement is refused if a change is under way, or is already over. Both are fine here.
		return s.Operator.Anywhere(then, rig.Exec("ALTER STREAM "+target.Name+" "+then).Ignoring("55006", "55000"))
	}}, nil
}

// addReplica gives a stream one more replica for a while. When the fault ends, it waits until the stream has its usual
// number of replicas again, because the cluster may revert a change that is not complete.
func addReplica(s *Scene) (Strike, error) {
	target := Pick(s, s.streams)
	set := func(replicas int) string {
		return fmt.Sprintf("ALTER STREAM %s SET (replicas = %d)", target.Name, replicas)
	}
	more, usual := set(target.Replicas+1), set(target.Replicas)
	complete := rig.NoRows(fmt.Sprintf("SELECT state || '. ' || detail FROM walle.changes WHERE stream = '%s'", target.Name),
		fmt.Sprintf("SELECT replicas || ' replicas' FROM walle.streams WHERE name = '%s' AND replicas <> %d", target.Name, target.Replicas))
	return Strike{What: more, Hits: Servers(s.Cluster.Nodes...), Heal: func() error {
		return s.Operator.Anywhere(usual, rig.Exec(usual), complete)
	}}, s.Operator.Execute(more)
}

// drainInVain begins to drain a node, and cancels the drain when the fault ends.
func drainInVain(s *Scene) (Strike, error) {
	return s.drain(func(n *rig.Node) error { return s.Operator.Execute("ALTER NODE " + n.Name + " CANCEL") })
}

// drainFully drains the node that has the most writers, waits until they have had to leave, and lets the node return.
func drainFully(s *Scene) (Strike, error) {
	const busiest = "SELECT name FROM walle.nodes LEFT JOIN walle.writers w ON w.node = name " +
		"GROUP BY name ORDER BY count(w.node) DESC, name LIMIT 1"
	var name string
	if err := s.Operator.Anywhere("count the writers", rig.Scan(busiest, &name)); err != nil {
		return Strike{}, err
	}
	cancel := func() error { return s.Operator.Execute("ALTER NODE " + name + " CANCEL") }
	if err := s.Operator.Execute("ALTER NODE " + name + " DRAIN"); err != nil {
		return Strike{}, err
	}
	return Strike{What: name + " is drained", Heal: cancel}, s.awaitDrained(name)
}

func (s *Scene) awaitDrained(node string) error {
	return s.Operator.Anywhere("drain "+node, rig.NoRows("SELECT format('%s is %s, with %s streams', name, state, streams) "+
		"FROM walle.nodes WHERE name = '"+node+"' AND state <> 'drained'"))
}

// decommission drains a node completely, drops it, and adds a new one in its place.
func decommission(s *Scene) (Strike, error) {
	return s.drain(func(n *rig.Node) error {
		if err := s.awaitDrained(n.Name); err != nil {
			return err
		}
		n.Outcast.Store(true) // the node exits when it learns that it was dropped
		if err := s.Operator.drop(n, ""); err != nil {
			return err
		}
		return s.rejoin(n, n.Kill())
	})
}

// drain begins to drain a node. When the fault ends, drain calls the given function with that node.
func (s *Scene) drain(then func(*rig.Node) error) (Strike, error) {
	n := s.someNode()
	sql := "ALTER NODE " + n.Name + " DRAIN"
	return Strike{What: sql, Hits: Servers(n), Heal: func() error { return then(n) }}, s.Operator.Execute(sql)
}

func membersOption(nodes []*rig.Node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return "members = '{" + strings.Join(names, ",") + "}'"
}

// wipe kills a node, and empties its disk. The node stays off until it is replaced.
func wipe(s *Scene) (Strike, error) {
	n := s.someNode()
	n.Outcast.Store(true)
	up := n.Kill()
	return Strike{
		What: n.Name + " has lost its disk", Hits: Servers(n),
		Heal: func() error { return s.replace(n, up) },
	}, n.Disk.Restore(nil)
}

// replace follows "Replace a dead node" in docs/operations/nodes.md. The node stays down until replace calls the given
// function.
func (s *Scene) replace(n *rig.Node, up func()) error {
	safe := func(ctx context.Context, conn *pgx.Conn) error {
		lines, err := rig.Texts(ctx, conn, "EXPLAIN DROP NODE "+n.Name+" FORCE")
		if plan := strings.Join(lines, " "); err == nil && !strings.Contains(plan, "Safe: yes") {
			return errors.New(plan)
		}
		return err
	}
	if err := s.Operator.drop(n, " FORCE", safe); err != nil {
		return err
	}
	return s.rejoin(n, up)
}

// rejoin starts a new node with the name and addresses of a dropped one. The machine stays down until rejoin calls the
// given function. rejoin returns when the documented check says that all copies are complete.
func (s *Scene) rejoin(n *rig.Node, up func()) error {
	began := time.Now()
	if err := n.Disk.Restore(nil); err != nil {
		return err
	}
	// Every combination of these flags must work.
	n.Joins, n.Advertises = s.Rand.IntN(2) == 0, s.Rand.IntN(2) == 0 && s.Site.Network != nil
	s.Cluster.Introduce(n)
	n.Outcast.Store(false)
	up()
	joined := func() error { return s.Operator.on(n, rig.Exec("SELECT 1")) }
	if err := s.Operator.Insist("the new "+n.Name+" serves", joined); err != nil {
		return err
	}
	if err := s.Operator.Anywhere("the copies are complete", copiesComplete(lagUnderLoad)); err != nil {
		return err
	}
	s.Say("a new %s has joined, and the copies are complete after %v", n.Name, time.Since(began).Round(100*time.Millisecond))
	return nil
}

// leaveBehind fills a stream while a node is away. The other members get a --repair-rate at which that node needs
// hours to catch up.
func leaveBehind(s *Scene) (Strike, error) {
	const fill = "INSERT INTO behind (data) SELECT repeat('x', 1000)::bytea FROM generate_series(1, 15000)"
	members := shuffled(s, s.Cluster.Members())[:3]
	n, sources := members[0], members[1:]
	st := Strike{n.Name + " lacks 15 MB, and gets them slowly", Servers(n), func() error {
		return errors.Join(s.reconfigure(sources), s.Operator.Execute("DROP STREAM IF EXISTS behind"))
	}}
	create := "CREATE STREAM IF NOT EXISTS behind WITH (" + membersOption(members) + ")"
	if err := errors.Join(s.Operator.Execute(create), s.reconfigure(sources, "--repair-rate", "0.0001")); err != nil {
		return st, err
	}
	up := n.Kill()
	defer up()
	return st, s.Operator.Anywhere("append without "+n.Name, rig.Exec("CLAIM STREAM behind FORCE", fill, "RELEASE STREAM behind"))
}

// reconfigure restarts nodes in turn, with the given flags in addition to the cluster's flags.
func (s *Scene) reconfigure(nodes []*rig.Node, flags ...string) error {
	for _, n := range nodes {
		up, err := n.Stop()
		n.Flags = slices.Concat(s.Cluster.Config.Flags, flags)
		up()
		if err := errors.Join(err, s.Operator.Insist(n.Name+" is back", func() error { return s.Operator.on(n) })); err != nil {
			return err
		}
	}
	return nil
}
