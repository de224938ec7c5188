package streams

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A stream is one stream of the cluster under test, together with its record.
type stream struct {
	*history.Stream
	run      run
	progress *campaign.Progress // tracks its appends; nil if it is idle
	replicas int
	trims    bool // it is trimmed now and then
	keyed    bool // it is shared, and has a key
	idle     bool // see Dormant
	large    bool // see Large

	nextLarge atomic.Int64 // when its next large group is due
	released  atomic.Int64 // when the stream was released; 0 while it is claimed, or if its lease has to expire first
	trimmed   atomic.Int64 // the highest trim that was requested
}

// These are the local limits of streams: the options that say when entries are evicted to the archive. With bySize,
// even the newest entries are evicted, before consumers and workers have read them.
const (
	byAge  = "local_retention = '2s'"
	bySize = "local_bytes = '16kB'"
)

var leaseOption = fmt.Sprintf("lease = '%dms'", lease.Milliseconds())

// led records the node that hosts the stream's writer, so that faults can aim at it.
func (s *stream) led(by *rig.Node) {
	if !s.idle {
		s.progress.Leader.Store(by.Server)
	}
}

// attempted records and counts an attempt to append.
func (s *stream) attempted(a history.Attempt) {
	s.Appended(a)
	switch a.Outcome {
	case history.Applied:
		s.run.Count("entries acknowledged", len(a.Digests))
		if !s.idle {
			s.progress.Succeeded(a.Call)
		}
	case history.Unknown:
		s.run.Count("entries of unknown outcome", len(a.Digests))
	case history.Present, history.Absent:
		s.run.Count("entries settled or in conflict", len(a.Digests))
	}
}

// A set is the streams of one workload, with their clients. Each node also has a reader of all of them.
type set struct {
	run     run
	streams []*stream
	clients []func(context.Context)

	recoverable bool // see campaign.Stream
}

// create makes a stream with a local limit, which may be "".
func (w *set) create(ctx context.Context, s *stream, local string) error {
	s.run, w.streams = w.run, append(w.streams, s)
	w.run.Watch(s.Stream)
	if !s.idle {
		s.progress = w.run.Track(s.Name)
	}
	columns, options := "", leaseOption
	if s.Shared {
		options = "writers = 'any'"
	}
	if s.keyed {
		columns, options = "(cart text, data bytea)", options+", key = 'cart'"
	}
	known := campaign.Stream{Name: s.Name, Replicas: s.replicas, Local: local, Reread: local == bySize, Recoverable: w.recoverable}
	return w.run.AddStream(ctx, known,
		fmt.Sprintf("CREATE STREAM IF NOT EXISTS %s %s WITH (%s, replicas = %d)", s.Name, columns, options, s.replicas))
}

// Work runs the clients and the readers.
func (w *set) Work(ctx context.Context) {
	var working sync.WaitGroup
	for _, live := range w.clients {
		working.Go(func() { live(ctx) })
	}
	for _, n := range w.run.Cluster.Machines() {
		r := &reader{run: w.run, node: n, rand: w.run.Rand("reader at " + n.Name)}
		for _, s := range w.streams {
			r.cursors = append(r.cursors, cursor{stream: s})
		}
		working.Go(func() { r.live(ctx) })
	}
	working.Wait()
}

// Judge judges each stream.
func (w *set) Judge(ctx context.Context) (err error) {
	for _, s := range w.streams {
		if failed := s.judge(ctx); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", s.Name, failed))
		}
	}
	return err
}
