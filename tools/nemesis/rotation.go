package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// With -replace, the operator replaces every machine of the cluster, one after the other, while other faults strike.
// A new machine has a new name and new addresses, or those of a lost one. At most one machine is lost for good before
// all copies are complete again.

// A rotation is the operator's part of that schedule.
type rotation struct {
	*scene
	vacant []*node // the next machines to join
}

// replaceAll runs rounds until ctx ends. A round that has begun is completed, and the faults last until then.
func (s *schedule) replaceAll(ctx context.Context) {
	scene := *s.scene
	scene.rand = rand.New(rand.NewPCG(s.scene.rand.Uint64(), 0))
	r := &rotation{scene: &scene, vacant: slices.DeleteFunc(slices.Clone(scene.cluster.nodes), (*node).isMember)}

	faulty, stop := context.WithCancel(scene.operator.ctx)
	var striking sync.WaitGroup
	defer striking.Wait()
	defer stop()
	striking.Go(func() {
		for len(s.kinds) > 0 && pause(faulty, s.scene.upTo(5*time.Second)) == nil {
			f := s.kinds[s.scene.rand.IntN(len(s.kinds))]
			s.once(faulty, s.scene, f, f.name, 3*time.Second)
			s.calm(faulty)
		}
	})
	for {
		err := r.round()
		s.report(fault{name: "replace"}, err)
		if err != nil || ctx.Err() != nil {
			return
		}
	}
}

// round replaces all members, in different ways, and checks the cluster that is left.
func (r *rotation) round() error {
	ways := []func(old *node) error{r.joinAndDrain, r.joinAndLose, r.loseAndRejoin, r.loseSuccessor}
	order, members := r.rand.Perm(len(ways)), r.cluster.members()
	for i, old := range members {
		if err := r.awaitComplete(); err != nil {
			return err
		}
		if err := ways[order[i%len(ways)]](old); err != nil {
			return err
		}
	}
	r.vacant = append(r.vacant, slices.DeleteFunc(members, (*node).isMember)...)
	if err := r.awaitProgress(); err != nil {
		return err
	}
	if err := r.awaitComplete(); err != nil {
		return err
	}
	return r.checkCatalog()
}

func (r *rotation) joinAndDrain(old *node) error {
	if _, err := r.joinNext(); err != nil {
		return err
	}
	r.operator.say("%s is drained", old.name)
	actions := []string{"DRAIN"}
	if r.rand.IntN(3) == 0 {
		actions = []string{"DRAIN", "CANCEL", "DRAIN"}
	}
	for _, action := range actions {
		if action == "CANCEL" {
			_ = pause(r.operator.ctx, r.upTo(3*time.Second)) // the next step fails if the run has ended
		}
		if err := r.operator.execute("ALTER NODE " + old.name + " " + action); err != nil {
			return err
		}
	}
	old.setOutcast(true) // it ends when it learns that it is dropped
	if err := r.drop(old, ""); err != nil {
		return err
	}
	return r.vacate(old)
}

func (r *rotation) joinAndLose(old *node) error {
	if _, err := r.joinNext(); err != nil {
		return err
	}
	return r.lose(old, 0)
}

// loseAndRejoin gives the new machine the name and addresses of the old one.
func (r *rotation) loseAndRejoin(old *node) error {
	if err := r.lose(old, 0); err != nil {
		return err
	}
	return r.join(old)
}

// loseSuccessor loses the new machine while it gets the replicas of the old one, and then takes another.
func (r *rotation) loseSuccessor(old *node) error {
	successor, err := r.joinNext()
	if err != nil {
		return err
	}
	if err := r.operator.execute("ALTER NODE " + old.name + " DRAIN"); err != nil {
		return err
	}
	_ = pause(r.operator.ctx, r.upTo(2*time.Second))
	if err := r.lose(successor, r.upTo(4*time.Second)); err != nil {
		return err
	}
	r.vacant = append(r.vacant, successor)
	return r.joinAndDrain(old)
}

func (r *rotation) joinNext() (*node, error) {
	n := r.vacant[0]
	r.vacant = r.vacant[1:]
	return n, r.join(n)
}

// join starts a vacant machine, and returns when the cluster lists it.
func (r *rotation) join(n *node) error {
	r.operator.say("%s joins", n.name)
	n.joins = true
	r.cluster.configure(n)
	n.setVacant(false)
	return r.operator.anywhere(n.name+" joins", upToDate(noRows(
		fmt.Sprintf("SELECT 'it is not listed' WHERE '%s' NOT IN (SELECT name FROM walle.nodes)", n.name))))
}

// lose destroys a machine with its data. The operator drops it after a delay.
func (r *rotation) lose(n *node, delay time.Duration) error {
	r.operator.say("%s is lost", n.name)
	if err := r.vacate(n); err != nil {
		return err
	}
	_ = pause(r.operator.ctx, delay)
	return r.drop(n, " FORCE")
}

// vacate ends a machine, and empties its disk.
func (r *rotation) vacate(n *node) error {
	n.setVacant(true)
	n.awaitEnd()
	return n.restore(nil)
}

// drop drops a node as soon as the cluster allows it.
func (r *rotation) drop(n *node, how string) error {
	sql := "DROP NODE " + n.name + how
	return r.operator.anywhere(sql, unlessDropped(statement(sql)))
}

// awaitComplete waits until another machine may be lost.
func (r *rotation) awaitComplete() error {
	settled := noRows("SELECT name || ' is ' || state FROM walle.nodes WHERE state <> 'active'",
		"SELECT stream || ' has not answered on ' || node FROM walle.replicas WHERE NOT reached OR missing IS NULL")
	return r.operator.anywhere("the copies are complete", upToDate(settled, copiesComplete(lagUnderLoad)))
}

// awaitProgress waits until each stream has had some more appends acknowledged.
func (r *rotation) awaitProgress() error {
	const appends = 20
	before := make([]int64, len(r.streams))
	for i, s := range r.streams {
		before[i] = s.acks.Load()
	}
	return r.operator.insist("all streams make progress", func() error {
		for i, s := range r.streams {
			if n := s.acks.Load() - before[i]; n < appends {
				return fmt.Errorf("%s has had %d more appends", s.Name, n)
			}
		}
		return nil
	})
}

// checkCatalog checks that the catalog takes changes, and that each member knows exactly the others.
func (r *rotation) checkCatalog() error {
	for _, sql := range []string{"CREATE STREAM IF NOT EXISTS probe", "DROP STREAM IF EXISTS probe"} {
		if err := r.operator.execute(sql); err != nil {
			return err
		}
	}
	var want []string
	for _, n := range r.cluster.members() {
		want = append(want, n.name)
	}
	slices.Sort(want)
	err := r.operator.everywhere("the members are known", upToDate(func(ctx context.Context, conn *pgx.Conn) error {
		got, err := texts(ctx, conn, "SELECT name FROM walle.nodes ORDER BY name")
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("%w: it lists %v, not %v", errHopeless, got, want)
		}
		return err
	}))
	if err == nil {
		r.operator.say("all machines are replaced: the members are %v", want)
	}
	return err
}

// upToDate does steps, and fails after a WARNING: the node has answered from what it knows, which may be old.
func upToDate(steps ...step) step {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for _, do := range steps {
			err := do(ctx, conn)
			if warned(conn) {
				return errors.New("the node has warned that its answer may be old")
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}
