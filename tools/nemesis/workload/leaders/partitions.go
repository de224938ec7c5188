package leaders

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

const instances = 2

// Partitions is a workload with a partitioned service that uses the Go client. Its instances run in this process. Once
// the leaders are spread evenly, none of them may lose its claim.
type Partitions struct {
	Count int

	run       *campaign.Run
	instances []*client.Partitions
	progress  *campaign.Progress
}

func partitionName(i int) string { return fmt.Sprint("part_", i) }

// Prepare starts the instances, and waits until each leads its share.
func (w *Partitions) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run, w.progress = r, r.Track("the partitions")
	for i := range instances {
		if err := w.start(ctx, fmt.Sprint("instance", i+1)); err != nil {
			return err
		}
	}
	var previous string
	return rig.Retry(ctx, r.Patience, func(ctx context.Context) error {
		leaders, err := w.leaders()
		if err == nil && leaders != previous {
			previous, err = leaders, errors.New("the leaders of the partitions still change")
			backoff.Sleep(ctx, r.Lease/2)
		}
		return err
	})
}

func (w *Partitions) start(ctx context.Context, name string) error {
	c, err := newClient(w.run, name)
	if err != nil {
		return err
	}
	states := map[string]client.State{}
	for i := range w.Count {
		states[partitionName(i)] = client.State{Apply: func(client.Position, []byte) (any, error) { return nil, nil }}
	}
	instance, err := c.ReplicatePartitions(ctx, "part", states, client.Options{Name: name, Lease: w.run.Lease, Create: true})
	w.instances = append(w.instances, instance)
	return err
}

// leaders describes which instance leads which partitions. It fails unless each has its share.
func (w *Partitions) leaders() (string, error) {
	var led [instances][]string
	for i, instance := range w.instances {
		for _, p := range instance.Status() {
			if p.Leading {
				led[i] = append(led[i], p.Stream)
			}
		}
		if len(led[i]) < w.Count/instances {
			return "", fmt.Errorf("instance %d leads only %d partitions", i+1, len(led[i]))
		}
	}
	return fmt.Sprint(led), nil
}

// Work watches every leader, and proposes commands to random partitions.
func (w *Partitions) Work(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, instance := range w.instances {
		for i := range w.Count {
			running.Go(func() { w.watch(ctx, partitionName(i), instance.Replica(partitionName(i))) })
		}
		running.Go(func() {
			for w.run.Rest(ctx, 10) {
				sent := w.run.Now()
				if _, err := instance.Replica(partitionName(rand.N(w.Count))).Propose(ctx, []byte("x")); err == nil {
					w.progress.Succeeded(sent)
					w.run.Time("a partition's append", w.run.Now()-sent)
				}
			}
		})
	}
}

func (w *Partitions) watch(ctx context.Context, stream string, replica *client.Replica) {
	for {
		reign, err := replica.Lead(ctx)
		if err != nil {
			return
		}
		select {
		case <-reign.Done():
		case <-ctx.Done():
			return
		}
		since, why := w.run.Now(), context.Cause(reign).Error()
		if strings.Contains(why, "resigned") { // a rebalancing may follow long after a fault, so consider all faults of the run
			since = 0
		}
		w.run.LeaderFailed(stream, since, why)
	}
}

// Judge checks that the leaders are spread again.
func (w *Partitions) Judge(ctx context.Context) error {
	return rig.Retry(ctx, rig.Patience, func(context.Context) error {
		_, err := w.leaders()
		return err
	})
}
