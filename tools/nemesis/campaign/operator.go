package campaign

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

// An Operator changes the cluster as the manual says. Other faults strike meanwhile, so it repeats each step until that
// succeeds.
type Operator struct {
	Context context.Context // outlasts the schedule, because a procedure that has begun is completed
	run     *Run
}

// Operator returns an Operator that gives up when ctx ends.
func (r *Run) Operator(ctx context.Context) *Operator { return &Operator{ctx, r} }

// answerPatience is how long the operator waits for an answer. It is longer than any fault lasts. Otherwise the
// operator might give up on a statement in a paused node, and that statement could take effect after later statements.
const answerPatience = time.Minute

// Insist calls the function try until it succeeds. It gives up after the run's Patience, or if the error is
// rig.ErrWrong or indicates a bug.
func (o *Operator) Insist(what string, try func() error) error {
	said := time.Now()
	return rig.Retry(o.Context, o.run.Patience, func(context.Context) error {
		err := try()
		switch {
		case err == nil:
			return nil
		case rig.IsBug(err):
			err = errors.Join(err, rig.ErrWrong)
		case time.Since(said) > 30*time.Second:
			said = time.Now()
			o.run.Say("%s: still waiting: %v", what, err)
		}
		return fmt.Errorf("%s: %w", what, err)
	})
}

// Operator.on runs the steps once, on one node.
func (o *Operator) on(n *rig.Node, steps ...rig.Step) error {
	ctx, cancel := context.WithTimeout(o.Context, answerPatience)
	defer cancel()
	if err := n.Do(ctx, steps...); err != nil {
		return fmt.Errorf("on %s: %w", n, err)
	}
	return nil
}

// Anywhere repeats steps on random nodes until they succeed. It does not use the seed's random numbers, because the
// number of tries depends on timing.
func (o *Operator) Anywhere(what string, steps ...rig.Step) error {
	return o.Insist(what, func() error {
		nodes := slices.DeleteFunc(o.run.Cluster.Near(), func(n *rig.Node) bool { return n.Outcast.Load() })
		return o.on(nodes[rand.N(len(nodes))], steps...)
	})
}

// At repeats steps on one node until they succeed.
func (o *Operator) At(n *rig.Node, what string, steps ...rig.Step) error {
	return o.Insist(what, func() error { return o.on(n, steps...) })
}

// Everywhere repeats steps on each member until they succeed there.
func (o *Operator) Everywhere(what string, steps ...rig.Step) error {
	for _, n := range o.run.Cluster.Members() {
		if err := o.At(n, what, steps...); err != nil {
			return err
		}
	}
	return nil
}

// Execute repeats a statement until it succeeds on some node.
func (o *Operator) Execute(sql string) error { return o.Anywhere("execute", rig.Exec(sql)) }

// drop drops a node as soon as the given steps succeed and the cluster allows it. It is no error if the node is
// already gone, since an earlier try may have succeeded without an answer.
func (o *Operator) drop(n *rig.Node, how string, before ...rig.Step) error {
	return o.Anywhere("drop "+n.Name, rig.Steps(append(before, rig.Exec("DROP NODE "+n.Name+how))...).Ignoring("42704"))
}

// lagUnderLoad is the documented "few entries" by which a replica may be behind during appends.
const lagUnderLoad = 50

// copiesComplete is the manual's check that all copies are complete, so that the loss of another disk would be safe.
func copiesComplete(lag int) rig.Step {
	return rig.NoRows(
		"SELECT format('%s moves from %s to %s: %s, missing %s. %s', stream, old_members, members, state, missing, detail) FROM walle.changes",
		"SELECT format('%s on %s: reached %s, flush %s, missing %s, lag %s', stream, node, reached, flush, missing, lag) FROM walle.replicas "+
			fmt.Sprintf("WHERE missing > 0 OR lag > %d OR flush IS NULL", lag))
}

// awaitMet waits until each node has been connected to all others, and knows their addresses.
func (o *Operator) awaitMet() error {
	var nodes []string
	for _, n := range o.run.Cluster.Nodes {
		nodes = append(nodes, fmt.Sprintf("('%s', '%s')", n.Name, n.Peer))
	}
	return o.Everywhere("all nodes meet", rig.NoRows(
		"SELECT format('%s is not connected at %s', name, addr) FROM (VALUES "+strings.Join(nodes, ", ")+") AS n (name, addr) "+
			"WHERE (name, addr) NOT IN (SELECT name, peer_addr FROM walle.nodes WHERE alive)"))
}
