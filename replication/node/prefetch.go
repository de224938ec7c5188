package node

import (
	"github.com/walle-log/walle/internal/prefetch"
	"github.com/walle-log/walle/replication"
)

// With hundreds of busy streams, a machine has left the processor's caches by its next step, and waiting for memory
// takes longer than the step itself. So the owner loads the machines for several arrivals at once.

// prefetchGroup is how many arrivals that is. Their machines fit into the first cache.
const prefetchGroup = 8

// prefetchFor comes before list[i] is handled. If a group begins there, it loads the machines of the group's streams.
func prefetchFor[T any](s *shard, list []T, i int, streamOf func(*T) replication.StreamID) {
	if i%prefetchGroup != 0 || len(s.replicas)+len(s.writers) < prefetchGroup {
		return
	}
	var replicas [prefetchGroup]*replica
	var writers [prefetchGroup]*Writer
	n := min(prefetchGroup, len(list)-i)
	for k := range n {
		stream := streamOf(&list[i+k])
		replicas[k], writers[k] = s.replicas[stream], s.serving[stream]
		prefetch.Value(replicas[k])
		prefetch.Value(writers[k])
	}
	for k := range n { // their pointers have arrived meanwhile
		if r := replicas[k]; r != nil {
			r.machine.Prefetch()
		}
		if w := writers[k]; w != nil {
			w.machine.Prefetch()
			prefetch.End(w.waiting.ring, firstWaiters)
		}
	}
}

// Prefetch starts to load the memory that Append, Status and Err use.
func (w *Writer) Prefetch() {
	prefetch.Value(&w.flight)
	prefetch.Value(&w.status)
	prefetch.Value(&w.err)
}
