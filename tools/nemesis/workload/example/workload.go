package example

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

const (
	auditors = 32 // how many goroutines read all keys at the end
	hotKeys  = 3  // how many keys are overwritten all the time; every other key is written once
)

// Workload sends requests to an example, and records them. Each client keeps to one instance and ignores redirects, so
// that a deposed leader still gets requests.
type Workload struct {
	Example
	run      *campaign.Run
	service  campaign.Service
	progress *campaign.Progress // tracks the writes
	http     *http.Transport
	history  history.Registers
	timeout  time.Duration // the timeout of a request; it outlasts a freeze, after which stale answers are most likely
	values   atomic.Int64  // the number of values written so far, which makes each value unique
}

// Prepare builds and starts the instances, and returns when one leads.
func (w *Workload) Prepare(ctx context.Context, r *campaign.Run) error {
	w.run, w.progress, w.timeout = r, r.Track(w.name), r.FaultTime+2*r.Lease
	w.progress.Limit = rig.Patience
	w.http = &http.Transport{DialContext: r.Site.Dial, MaxIdleConnsPerHost: auditors}
	if !r.Plant(history.ErrStale.Error()) {
		w.Mutant = nil
	}
	dir, flags, streams := w.program()
	program, err := r.Build(dir, w.Mutant)
	if err != nil {
		return err
	}
	data := func(s *rig.Server) string { return r.Site.Path(s.Name) }
	w.service = campaign.Service{Name: w.name, Instances: cmp.Or(w.peers, 3), Data: data, KeepsOnlyCopy: w.peers > 0}
	w.service.Command = func(s *rig.Server) *exec.Cmd {
		return exec.Command(program, slices.Concat([]string{"-url", r.Cluster.URL(), "-listen", s.Host.Addr(0), "-dir", data(s),
			"-lease", r.Lease.String(), "-snapshot-bytes", w.snapshotBytes}, flags, w.peerFlags())...)
	}
	if err := r.StartService(&w.service); err != nil {
		return err
	}
	if w.peers > 0 {
		r.AddFaults(w.service.Fault("wipe", w.wipeHome), w.service.Fault("interrupt", w.interruptCheckpoints))
	}
	for _, request := range w.setUp {
		if _, err := await(ctx, "set up", w.service.Servers, func(s *rig.Server) bool {
			_, outcome := w.send(ctx, s, request, w.timeout)
			return outcome == history.Applied
		}); err != nil {
			return err
		}
	}
	if _, err := await(ctx, "write", w.service.Servers, func(s *rig.Server) bool { return w.write(ctx, s, hotKey()) }); err != nil {
		return err
	}
	for i := range 4 * w.partitions { // so that their streams exist
		key := fmt.Sprint("first", i)
		if _, err := await(ctx, "write", w.service.Servers, func(s *rig.Server) bool { return w.write(ctx, s, key) }); err != nil {
			return err
		}
	}
	for _, name := range streams {
		if err := r.AddStream(ctx, campaign.Stream{Name: name, Replicas: 3, Local: "local_retention = '2s'"}); err != nil {
			return err
		}
	}
	return nil
}

// Work runs the clients until ctx ends.
func (w *Workload) Work(ctx context.Context) {
	pace := 5 * w.run.Pace
	var running sync.WaitGroup
	every := func(d time.Duration, f func()) {
		running.Go(func() {
			for backoff.Sleep(ctx, d/2+rand.N(d)) {
				f()
			}
		})
	}
	for _, s := range w.service.Servers {
		every(pace, func() { w.write(ctx, s, hotKey()) })
		every(2*pace, func() { w.write(ctx, s, fmt.Sprint("once", w.values.Add(1))) })
		every(pace, func() { w.read(ctx, s, hotKey()) })
		every(2*pace, func() { w.read(ctx, s, w.history.RecentKey()) })
		every(15*time.Second, func() { w.verify(ctx, s) })
	}
	if len(w.chores) > 0 {
		next := 0
		every(5*time.Second, func() {
			chore := w.chores[next%len(w.chores)]
			next++
			if _, outcome := w.send(ctx, w.progress.Leader.Load(), chore, rig.Patience); outcome == history.Applied {
				w.run.Count("chores of "+w.name, 1)
			}
		})
	}
	running.Wait()
}

func hotKey() string { return fmt.Sprint("hot", rand.N(hotKeys)) }

// Judge audits each instance, and checks the history.
func (w *Workload) Judge(ctx context.Context) error {
	audit := w.audit
	if w.partitions > 0 {
		audit = w.auditPartitions
	}
	err := audit(ctx)
	w.run.Say("%s: %v", w.name, &w.history)
	return errors.Join(err, w.history.Check(w.run.Site.Dir))
}

// audit reads every key from every instance. After each pass it stops the leader, until every instance has been the
// leader.
func (w *Workload) audit(ctx context.Context) error {
	for left := slices.Clone(w.service.Servers); len(left) > 0; {
		leader, err := await(ctx, "write", left, func(s *rig.Server) bool { return w.write(ctx, s, hotKey()) })
		if err != nil {
			return err
		}
		if err := w.readAll(ctx, leader); err != nil {
			return err
		}
		if _, err := leader.Stop(); err != nil {
			return err
		}
		left = slices.DeleteFunc(left, func(s *rig.Server) bool { return s == leader })
	}
	return context.Cause(ctx)
}

// auditPartitions reads every key from every instance. An instance leads all partitions only while it runs alone.
func (w *Workload) auditPartitions(ctx context.Context) error {
	if w.peers > 0 { // flush first, because an instance that runs alone cannot fetch checkpoints from the others
		if err := rig.Retry(ctx, rig.Patience, w.flushAll); err != nil {
			return err
		}
	}
	starts := []func(){func() {}}
	for _, s := range w.service.Servers[1:] {
		start, err := s.Stop()
		if err != nil {
			return err
		}
		starts = append(starts, start)
	}
	for i, s := range w.service.Servers {
		starts[i]()
		if err := w.readAll(ctx, s); err != nil {
			return err
		}
		if _, err := s.Stop(); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (w *Workload) readAll(ctx context.Context, leader *rig.Server) error {
	keys := slices.DeleteFunc(slices.Clone(w.history.Keys()), func(key string) bool { return !w.hasKey(leader, key) })
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(auditors)
	ask := func(what string, try func(*rig.Server) bool) {
		group.Go(func() error {
			_, err := await(reading, what, []*rig.Server{leader}, try)
			return err
		})
	}
	ask("check itself", func(s *rig.Server) bool { return w.verify(reading, s) })
	for _, key := range keys {
		ask("read "+key, func(s *rig.Server) bool { return w.read(reading, s, key) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	w.run.Say("%s has answered for %d keys", leader, len(keys))
	return nil
}

// await returns the first server for which the function try succeeds.
func await(ctx context.Context, what string, servers []*rig.Server, try func(*rig.Server) bool) (found *rig.Server, err error) {
	err = rig.Retry(ctx, rig.Patience, func(context.Context) error {
		i := slices.IndexFunc(servers, try)
		if i < 0 {
			return fmt.Errorf("none of %v can %s", servers, what)
		}
		found = servers[i]
		return nil
	})
	return found, err
}
