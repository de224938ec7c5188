package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/monitor/metrics"
)

// monitor collects, in the background, the values that are too slow to compute during a scrape. It also takes the
// samples for walle.metrics.
type monitor struct {
	ready     atomic.Bool
	diskBytes *diskReading[uint64]

	stop    context.CancelFunc
	running sync.WaitGroup
}

func (s *server) startMonitor(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	s.monitor = &monitor{stop: stop, diskBytes: &diskReading[uint64]{read: s.store.Size}}
	files := datadir.NewWatch(s.cfg.Data)
	s.checkFiles(files) // the first check records the files, and must come before the node is ready
	s.monitor.running.Go(func() { s.watchFiles(ctx, files) })
	s.monitor.running.Go(func() { s.poll(ctx) })
	s.monitor.running.Go(func() { s.sample(ctx) })
	s.monitor.running.Go(func() { s.learnTails(ctx) })
	s.monitor.running.Go(func() { s.sql.front.Cluster().Health.Watch(ctx) })
	return nil
}

func (m *monitor) close() {
	m.stop()
	m.running.Wait()
}

const (
	pollEvery       = 5 * time.Second
	pollDuringFault = time.Second
	pollPerPeer     = 50 * time.Millisecond // limits the calls in a large cluster
)

// poll periodically checks whether this node is ready, and asks the other nodes about their disks. The check makes an
// idle disk sync, which is the only way to find out that the disk hangs.
func (s *server) poll(ctx context.Context) {
	for ctx.Err() == nil {
		ready := s.ready(ctx) == nil
		s.monitor.ready.Store(ready)
		pause := pollDuringFault
		if calm := s.sql.front.Cluster().Health.Poll(ctx); calm && ready {
			pause = pollEvery
		}
		backoff.Sleep(ctx, max(pause, time.Duration(len(s.net.Peers()))*pollPerPeer))
	}
}

// watchFiles stops the node, as a disk failure would, if its files are deleted or replaced. Otherwise the node would
// go on acknowledging entries that its next start cannot find.
func (s *server) watchFiles(ctx context.Context, files *datadir.Watch) {
	defer files.Close()
	for backoff.Sleep(ctx, beat.Next(time.Second)) {
		s.checkFiles(files)
	}
}

func (s *server) checkFiles(files *datadir.Watch) {
	if err := files.Check(); err != nil {
		s.die(err)
	}
}

// sample takes a sample at each multiple of the interval, so that the samples of all nodes have the same times.
func (s *server) sample(ctx context.Context) {
	last := s.meters.Reading()
	for {
		now := s.engine.TimeOfDay(time.Now())
		next := now.Add(metrics.Interval / 10).Truncate(metrics.Interval).Add(metrics.Interval)
		backoff.Sleep(ctx, next.Sub(now))
		if ctx.Err() != nil {
			return
		}
		reading := s.meters.Reading()
		sample := reading.Since(last)
		sample.At = s.engine.TimeOfDay(sample.At).Round(metrics.Interval)
		sample.DiskBytes, sample.FreeBytes = s.monitor.diskBytes.get(), s.store.Space().Free
		s.sql.front.Cluster().History.Add(sample)
		last = reading
	}
}

// diskReading caches a value whose read blocks while the disk hangs. A scrape is needed most at such a time, so get
// returns the previous value if the read takes too long.
type diskReading[T any] struct {
	read func() T // must be safe to call while the node closes

	mu    sync.Mutex // guards what follows
	value T
	done  chan struct{} // closed at the end of the reading that is under way; nil if there is none
}

const diskTimeout = 500 * time.Millisecond

func (r *diskReading[T]) get() T {
	select {
	case <-r.begin():
	case <-time.After(diskTimeout):
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.value
}

func (r *diskReading[T]) begin() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done == nil {
		r.done = make(chan struct{})
		go func() {
			value := r.read()
			r.mu.Lock()
			defer r.mu.Unlock()
			close(r.done)
			r.value, r.done = value, nil
		}()
	}
	return r.done
}
