package campaign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig"
)

// Replace makes the operator replace every machine of the cluster, one after another, while other faults strike. It
// begins new rounds until Config.Duration is over. A new machine either has its own name and addresses, or takes over
// those of a lost machine. After a machine is lost, all copies are completed before the next loss. The cluster needs
// one more vacant machine than it has members.
func Replace(ctx context.Context, s *Scene) error {
	defer s.meanwhile(ctx)()
	r := &rotation{Scene: s, vacant: slices.DeleteFunc(slices.Clone(s.Cluster.Nodes), (*rig.Node).IsMember)}
	for end := s.Now() + s.Duration; ; {
		if err := r.round(); err != nil || s.Now() > end {
			return err
		}
	}
}

// A rotation is the operator's part of the schedule Replace.
type rotation struct {
	*Scene
	vacant []*rig.Node // the next machines to join
}

// round replaces all members, in different ways, and checks the cluster that is left.
func (r *rotation) round() error {
	ways := []func(old *rig.Node) error{r.joinAndDrain, r.joinAndLose, r.loseAndRejoin, r.loseSuccessor}
	order, members := r.Rand.Perm(len(ways)), r.Cluster.Members()
	for i, old := range members {
		if err := r.awaitComplete(); err != nil {
			return err
		}
		if err := ways[order[i%len(ways)]](old); err != nil {
			return err
		}
	}
	r.vacant = append(r.vacant, slices.DeleteFunc(members, (*rig.Node).IsMember)...)
	if err := r.awaitProgress(r.Operator.Context, 5); err != nil {
		return err
	}
	if err := r.awaitComplete(); err != nil {
		return err
	}
	return r.checkCatalog()
}

func (r *rotation) joinAndDrain(old *rig.Node) error {
	if _, err := r.joinNext(); err != nil {
		return err
	}
	r.Say("%s is drained", old.Name)
	actions := []string{"DRAIN"}
	if r.Rand.IntN(3) == 0 {
		actions = []string{"DRAIN", "CANCEL", "DRAIN"}
	}
	for _, action := range actions {
		if action == "CANCEL" {
			r.Wait(r.UpTo(3 * time.Second)) // if the run ends during the wait, the next step fails
		}
		if err := r.Operator.Execute("ALTER NODE " + old.Name + " " + action); err != nil {
			return err
		}
	}
	old.Outcast.Store(true) // the node exits when it learns that it was dropped
	if err := r.Operator.drop(old, ""); err != nil {
		return err
	}
	return r.vacate(old)
}

func (r *rotation) joinAndLose(old *rig.Node) error {
	if _, err := r.joinNext(); err != nil {
		return err
	}
	return r.lose(old, 0)
}

// loseAndRejoin gives the new machine the name and addresses of the old one.
func (r *rotation) loseAndRejoin(old *rig.Node) error {
	if err := r.lose(old, 0); err != nil {
		return err
	}
	return r.join(old)
}

// loseSuccessor destroys the new machine while it is copying the old machine's replicas, and then uses another new
// machine.
func (r *rotation) loseSuccessor(old *rig.Node) error {
	successor, err := r.joinNext()
	if err != nil {
		return err
	}
	if err := r.Operator.Execute("ALTER NODE " + old.Name + " DRAIN"); err != nil {
		return err
	}
	r.Wait(r.UpTo(2 * time.Second))
	if err := r.lose(successor, r.UpTo(4*time.Second)); err != nil {
		return err
	}
	r.vacant = append(r.vacant, successor)
	return r.joinAndDrain(old)
}

func (r *rotation) joinNext() (*rig.Node, error) {
	n := r.vacant[0]
	r.vacant = r.vacant[1:]
	return n, r.join(n)
}

// join starts a vacant machine, and returns when the cluster lists it.
func (r *rotation) join(n *rig.Node) error {
	r.Say("%s joins", n.Name)
	n.Joins = true
	r.Cluster.Introduce(n)
	n.Occupy()
	return r.Operator.Anywhere(n.Name+" joins", upToDate(rig.NoRows(
		fmt.Sprintf("SELECT 'it is not listed' WHERE '%s' NOT IN (SELECT name FROM walle.nodes)", n.Name))))
}

// lose destroys a machine with its data. The operator drops it after a delay.
func (r *rotation) lose(n *rig.Node, delay time.Duration) error {
	r.Say("%s is lost", n.Name)
	if err := r.vacate(n); err != nil {
		return err
	}
	r.Wait(delay)
	return r.Operator.drop(n, " FORCE")
}

// vacate ends a machine, and empties its disk.
func (r *rotation) vacate(n *rig.Node) error {
	n.Vacate()
	return n.Disk.Restore(nil)
}

// awaitComplete waits until all copies are complete, so that it is safe to lose another machine.
func (r *rotation) awaitComplete() error {
	settled := rig.NoRows("SELECT name || ' is ' || state FROM walle.nodes WHERE state <> 'active'",
		"SELECT stream || ' has not answered on ' || node FROM walle.replicas WHERE NOT reached OR missing IS NULL")
	return r.Operator.Anywhere("the copies are complete", upToDate(settled, copiesComplete(lagUnderLoad)))
}

// checkCatalog checks that the catalog takes changes, and that each member knows exactly the others.
func (r *rotation) checkCatalog() error {
	for _, sql := range []string{"CREATE STREAM IF NOT EXISTS probe", "DROP STREAM IF EXISTS probe"} {
		if err := r.Operator.Execute(sql); err != nil {
			return err
		}
	}
	var want []string
	for _, n := range r.Cluster.Members() {
		want = append(want, n.Name)
	}
	slices.Sort(want)
	err := r.Operator.Everywhere("the members are known", upToDate(func(ctx context.Context, conn *pgx.Conn) error {
		got, err := rig.Texts(ctx, conn, "SELECT name FROM walle.nodes ORDER BY name")
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("%w: it lists %v, not %v", rig.ErrWrong, got, want)
		}
		return err
	}))
	if err == nil {
		r.Say("all machines are replaced: the members are %v", want)
	}
	return err
}

// upToDate returns a step that runs steps, and fails if the node sends a WARNING. A warning means that the node has
// answered from its own knowledge, which may be outdated.
func upToDate(steps ...rig.Step) rig.Step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for _, do := range steps {
			err := do(ctx, conn)
			if rig.Warned(conn) {
				return errors.New("the node has warned that its answer may be old")
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}
