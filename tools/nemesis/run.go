package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// config holds the settings of a run.
type config struct {
	cluster    clusterConfig
	duration   time.Duration
	kinds      []fault
	stormsOnly bool
	replace    bool          // the schedule is that of rotation.go
	patience   time.Duration // of the operator, for one step
	seed       uint64
	streams    int
	mbits      int           // limit of each link between nodes; 0 is none
	large      bool          // there is also a stream with large groups
	shared     bool          // there are also shared streams, with consumers
	workers    bool          // the shared streams also have consumers with workers
	retention  bool          // there are also streams with a retention
	pace       time.Duration // mean pause of a program between two actions
	report     time.Duration // time between two lines of output
	out        io.Writer
}

// A run is a cluster, its clients, and the results.
type run struct {
	cfg       config
	cluster   *cluster
	streams   []*stream
	consumers []*consumer
	queues    []*queue
	aging     []*aging
	held      *aging       // one of these, or nil
	sessions  atomic.Int64 // numbers those of the publishers
	stats     *stats
	began     time.Time

	mu       sync.Mutex // guards what follows, and cfg.out
	names    []*history.Names
	failures []string // violations that do not belong to a stream
}

func (r *run) now() time.Duration { return time.Since(r.began) }

func (r *run) say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.cfg.out, "%7.1f  %s\n", r.now().Seconds(), fmt.Sprintf(format, args...))
}

// fail records a violation that does not belong to a stream.
func (r *run) fail(format string, args ...any) {
	failure := fmt.Sprintf(format, args...)
	headline, _, _ := strings.Cut(failure, "\n")
	r.say("violation: %s", headline)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, failure)
}

// violations returns all violations found so far.
func (r *run) violations() []string {
	r.mu.Lock()
	list := r.failures[:len(r.failures):len(r.failures)]
	names := r.names
	r.mu.Unlock()
	for _, n := range names {
		list = append(list, n.Violations()...)
	}
	for _, s := range r.streams {
		list = append(list, s.Violations()...)
	}
	for _, c := range r.consumers {
		list = append(list, c.Violations()...)
	}
	for _, q := range r.queues {
		list = append(list, q.Violations()...)
	}
	for _, a := range r.aging {
		list = append(list, a.Violations()...)
	}
	return list
}

// execute does the whole run. An error means that the run was not possible; violations returns
// what it has found.
func (r *run) execute(ctx context.Context) (err error) {
	if r.cluster, err = startCluster(ctx, r.cfg.cluster, r.say); err != nil {
		return err
	}
	defer func() {
		if r.failed() {
			err = errors.Join(err, r.cluster.keep())
		}
		err = errors.Join(err, r.cluster.Close())
	}()
	r.leaveOut()
	if err := r.createStreams(ctx); err != nil {
		return err
	}
	if r.cfg.cluster.archive {
		if err := r.useArchive(ctx); err != nil {
			return err
		}
	}
	lift, err := r.throttleThroughout()
	if err != nil {
		return err
	}
	clients, stop := context.WithCancel(ctx)
	defer stop()
	var living sync.WaitGroup
	r.startClients(clients, &living)
	r.strike(ctx)
	if ctx.Err() == nil && r.whole() {
		r.heal(ctx)
		r.awaitAging(ctx)
	}
	stop()
	living.Wait()
	lift() // the judge reads every stream from every node
	r.say("all clients have ended")
	r.countExits(r.cluster.nodes...)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if !r.whole() {
		return nil // a violation has stopped the operator
	}
	return r.judge(ctx)
}

// whole reports whether no node waits for its replacement.
func (r *run) whole() bool { return !slices.ContainsFunc(r.cluster.members(), (*node).isOutcast) }

func (r *run) failed() bool { return len(r.violations()) > 0 }

func (r *run) newOperator(ctx context.Context) *operator {
	return &operator{ctx: ctx, cluster: r.cluster, patience: r.cfg.patience, say: r.say}
}

// leaveOut drops the faults that are not possible with this cluster, or with this schedule.
func (r *run) leaveOut() {
	r.cfg.kinds = slices.DeleteFunc(slices.Clone(r.cfg.kinds), func(f fault) bool {
		return !f.needs(r.cluster) || r.cfg.replace && f.lane == operations
	})
	for _, f := range r.cfg.kinds {
		r.stats.faults[f.name] = 0 // the summary shows kinds that never struck, too
	}
	r.say("faults: %s", strings.Join(kindNames(r.cfg.kinds), ", "))
}

// createStreams makes the streams, the last one for the relay. Every second one is
// trimmed, and in a cluster of five every second pair has only three replicas. An operator
// also gets the dormant stream to move.
func (r *run) createStreams(ctx context.Context) error {
	for i := range r.cfg.streams + 1 {
		s := &stream{Stream: &history.Stream{Name: fmt.Sprintf("s%d", i+1)}, replicas: r.cfg.cluster.nodes, trims: i%2 == 1, stats: r.stats}
		if s.relayed = i == r.cfg.streams; s.relayed {
			s.Name, s.trims = "relay", false
		}
		if i%4 >= 2 {
			s.replicas = min(3, s.replicas)
		}
		if err := r.create(ctx, s); err != nil {
			return err
		}
	}
	if r.cfg.large {
		large := &stream{Stream: &history.Stream{Name: "large"}, replicas: 3, trims: true, large: true, stats: r.stats}
		if err := r.create(ctx, large); err != nil {
			return err
		}
	}
	if r.cfg.shared {
		if err := r.createShared(ctx); err != nil {
			return err
		}
	}
	if r.cfg.retention {
		if err := r.createAging(ctx); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(r.cfg.kinds, func(f fault) bool { return f.lane == operations }) {
		return nil
	}
	dormant := &stream{Stream: &history.Stream{Name: "dormant"}, replicas: 3, idle: true, stats: r.stats}
	if err := r.create(ctx, dormant); err != nil {
		return err
	}
	return r.fillDormant(ctx, dormant)
}

func (r *run) create(ctx context.Context, s *stream) error {
	r.streams = append(r.streams, s)
	sql := fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s WITH (replicas = %d, lease = '%dms')", s.Name, s.replicas, lease.Milliseconds())
	return r.cluster.await(ctx, r.cluster.nodes[0], sql)
}

// startClients starts an owner and a rival for each stream. The relay stream has one program on
// each node instead. It also starts the clients of shared and aging streams, the clerks, and a
// reader for each node.
func (r *run) startClients(ctx context.Context, living *sync.WaitGroup) {
	start := func(p *program, live func()) {
		living.Go(live)
		living.Go(func() { p.belief.serve(ctx) })
	}
	for i, s := range r.streams {
		if s.idle || s.Shared {
			continue
		}
		if s.relayed {
			for _, n := range r.cluster.nodes {
				p := r.newProgram(s, "runner at "+n.name, false, uint64(100+n.number))
				start(p, func() { p.relay(ctx, n.number) })
			}
			continue
		}
		for j, role := range []string{"owner", "rival"} {
			p := r.newProgram(s, fmt.Sprintf("%s of %s", role, s.Name), role == "rival", uint64(2*i+j))
			start(p, func() { p.live(ctx) })
		}
	}
	r.startShared(ctx, living)
	r.startWorkers(ctx, living)
	r.startAging(ctx, living)
	living.Go(func() { r.useNames(ctx) })
	for _, n := range r.cluster.nodes {
		reader := &reader{run: r, node: n.number, rand: rand.New(rand.NewPCG(r.cfg.seed, uint64(1000+n.number)))}
		for _, s := range r.streams {
			reader.cursors = append(reader.cursors, cursor{stream: s})
		}
		living.Go(func() { reader.live(ctx) })
	}
}

// strike runs the schedule of faults until its time is over, or a violation is found.
func (r *run) strike(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() {
		for last := r.now(); pause(ctx, 200*time.Millisecond) == nil; {
			r.countExits(r.cluster.nodes...)
			if r.now()-last >= r.cfg.report {
				last = r.now()
				r.say("%s; %d violations", r.stats.line(), len(r.violations()))
			}
			if found := r.violations(); len(found) > 0 {
				r.say("the faults stop: %.300s", found[0])
				cancel() // while the state that explains it is still there
			}
		}
	})
	s := schedule{
		scene: &scene{
			cluster: r.cluster, operator: r.newOperator(ctx), streams: r.streams, held: r.held,
			rand: rand.New(rand.NewPCG(r.cfg.seed, 0)), now: r.now, countExits: r.countExits,
		},
		kinds: r.cfg.kinds, stormsOnly: r.cfg.stormsOnly, stats: r.stats, say: r.say, fail: r.fail, failed: r.failed,
	}
	faulty, stop := context.WithTimeout(ctx, r.cfg.duration)
	defer stop()
	if r.cfg.replace {
		s.replaceAll(faulty)
		return
	}
	s.run(faulty)
}

// countExits counts how nodes have ended. An end without a fault is a violation.
func (r *run) countExits(nodes ...*node) {
	for _, n := range nodes {
		for _, e := range n.takeExits() {
			r.stats.count(func() { r.stats.exits[e.how]++ })
			if e.strange {
				r.fail("%s ended by itself, %s:\n%s", n.name, e.how, e.why)
			}
		}
	}
}

// heal waits until everything works again after the last fault.
func (r *run) heal(ctx context.Context) {
	r.say("all faults have ended")
	healed := r.now()
	for _, s := range r.streams {
		if !s.idle {
			s.hit("the end", healed)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, calmAtMost)
	defer cancel()
	if err := r.cluster.serving(ctx, r.cluster.nodes); err != nil {
		r.fail("%v after the last fault: %v", calmAtMost, err)
	}
	for _, s := range r.streams {
		for s.suffers() {
			if pause(ctx, 20*time.Millisecond) != nil {
				r.fail("%s: no append is acknowledged, %v after the last fault", s.Name, calmAtMost)
				break
			}
		}
	}
	r.awaitConsumers(ctx)
}

// historyFile is the file for the record, if there are violations.
func (r *run) historyFile() string { return filepath.Join(r.cfg.cluster.dir, "history.jsonl") }

func (r *run) writeHistory() error {
	f, err := os.Create(r.historyFile())
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for _, s := range r.streams {
		err = errors.Join(err, s.Write(w))
	}
	for _, n := range r.names {
		err = errors.Join(err, n.Write(w))
	}
	for _, c := range r.consumers {
		err = errors.Join(err, c.Write(w))
	}
	for _, q := range r.queues {
		err = errors.Join(err, q.Write(w))
	}
	return errors.Join(err, w.Flush(), f.Close())
}
