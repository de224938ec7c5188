// Package moves moves the partitions of a database between two instances, as docs/guide/partitions.md says, and kills
// the instances during the move. The only copy of the trimmed commands is an instance's disk, and a kill loses all that
// was not synced. It is a violation if no disk has a checkpoint that the log refers to, or if an acknowledged command
// is lost.
//
// The instances run in this process, and their disks are variables.
//
// To test it: go test -run TestMoves ./tools/nemesis
package moves

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

const (
	partitions    = 4
	snapshotBytes = 2000 // about 15 commands
	lost          = "no disk has the checkpoint"
)

func streamOf(partition int) string { return fmt.Sprint("moves_", partition) }

// Workload proposes commands to whichever instance leads. Its faults are the moves.
type Workload struct {
	run          *campaign.Run
	progress     *campaign.Progress
	instances    [2]*instance
	omitsSync    bool // the planted fault
	acknowledged [partitions][]string
}

// A step is one step of the manual's procedure for moving partitions.
type step struct {
	name string
	take func(ctx context.Context, from, to *instance) error
}

var steps = []step{
	{"add", func(_ context.Context, _, to *instance) error { return to.addAll() }},
	{"ready", awaitReady},
	{"remove", func(_ context.Context, from, _ *instance) error { return from.removeAll() }},
	{"sync", func(ctx context.Context, _, to *instance) error { return to.syncAll(ctx) }},
	{"delete", func(_ context.Context, from, _ *instance) error { from.wipe(); return nil }},
}

func awaitReady(ctx context.Context, from, to *instance) error {
	return rig.Retry(ctx, rig.Patience, func(context.Context) error {
		ready := 0
		for _, i := range from.process.Load().Instances() {
			for _, p := range i.Partitions {
				if i.Name == to.name && p.Ready {
					ready++
				}
			}
		}
		if ready < partitions {
			return fmt.Errorf("%s is ready for only %d partitions", to.name, ready)
		}
		return nil
	})
}

// Prepare starts both instances, and gives the partitions to the first.
func (w *Workload) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run, w.progress, w.omitsSync = r, r.Track("the moving partitions"), r.Plant(lost)
	for n := range w.instances {
		i := &instance{name: fmt.Sprint("moves", n+1), service: w, hosts: n == 0}
		log, err := os.Create(r.Site.Path(i.name + ".log"))
		if err != nil {
			return err
		}
		r.Site.OnClose(func() error {
			i.kill()
			return log.Close()
		})
		i.log, w.instances[n] = slog.New(slog.NewTextHandler(log, nil)), i
	}
	for _, i := range w.instances {
		if err := i.start(ctx); err != nil {
			return err
		}
	}
	for _, fatal := range steps {
		r.AddFaults(campaign.Fault{Name: "moves-" + fatal.name, Lane: "moves", Strike: func(s *campaign.Scene) (campaign.Strike, error) {
			what := "the partitions have moved, with a kill after the step " + fatal.name
			return campaign.Strike{What: what}, w.move(s.Operator.Context, fatal.name)
		}})
	}
	return nil
}

func (w *Workload) hostAndOther() (host, other *instance) {
	if w.instances[0].hosts {
		return w.instances[0], w.instances[1]
	}
	return w.instances[1], w.instances[0]
}

// move performs all steps. After the step that the parameter fatal names, it kills and restarts the new instance, and
// often the old one too.
func (w *Workload) move(ctx context.Context, fatal string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*rig.Patience)
	defer cancel()
	from, to := w.hostAndOther()
	if err := rig.Retry(ctx, rig.Patience, from.checkTrimmed); err != nil {
		return err
	}
	for _, s := range steps {
		if err := s.take(ctx, from, to); err != nil {
			return fmt.Errorf("step %s of a move to %s: %w", s.name, to.name, err)
		}
		if s.name != fatal {
			continue
		}
		for _, victim := range []*instance{to, from}[:1+rand.N(2)] {
			victim.kill()
			if err := victim.start(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// Work proposes numbers in ascending order to each partition.
func (w *Workload) Work(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for n := range partitions {
		running.Go(func() {
			for k := 0; w.run.Rest(ctx, 1); k++ {
				replica := w.instances[k%2].process.Load().Replica(streamOf(n))
				if replica == nil {
					continue
				}
				command, sent := fmt.Sprintf("%09d", k), w.run.Now()
				if _, err := replica.Propose(ctx, []byte(command)); err == nil {
					w.acknowledged[n] = append(w.acknowledged[n], command)
					w.progress.Succeeded(sent)
				}
			}
		})
	}
}

// Judge demands that each acknowledged command is present once, and in order.
func (w *Workload) Judge(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rig.Patience)
	defer cancel()
	host, _ := w.hostAndOther()
	if err := host.syncAll(ctx); err != nil {
		return err
	}
	for n, want := range w.acknowledged {
		var got []string
		host.locked(func() { got = slices.Clone(host.process.Load().memory[n].commands) })
		got = slices.DeleteFunc(got, func(command string) bool {
			_, acknowledged := slices.BinarySearch(want, command)
			return !acknowledged
		})
		if !slices.Equal(got, want) {
			return fmt.Errorf("%s has %d of its %d acknowledged commands, or has them out of order", streamOf(n), len(got), len(want))
		}
		w.run.Count("commands of moved partitions", len(want))
	}
	return nil
}
