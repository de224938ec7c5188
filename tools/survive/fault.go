package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/walle-log/walle/tools/rig/network"
)

// A fault begins, and returns its description and the function that ends it. If it needs the network and there is
// none, that function is nil.
type fault func(w *world, r *rand.Rand) (what string, end func())

// One fault of each list is active at a time.
var (
	instanceFaults = []fault{
		func(w *world, r *rand.Rand) (string, func()) { return w.crash(w.someInstance(r)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.crash(w.instances...) },
		func(w *world, r *rand.Rand) (string, func()) { return w.wipe(w.someInstance(r)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.freeze(w.someInstance(r)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.freeze(w.someInstance(r)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.cut(w.someInstance(r), w.nodes...) },
		func(w *world, r *rand.Rand) (string, func()) { return w.cut(w.someInstance(r), w.nodes...) },
		func(w *world, r *rand.Rand) (string, func()) { return w.cut(w.someInstance(r), pick(r, w.nodes)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.deafen(w.someInstance(r)) },
	}
	nodeFaults = []fault{
		func(w *world, r *rand.Rand) (string, func()) { return w.crash(pick(r, w.nodes)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.crash(pick(r, w.nodes)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.crash(w.nodes...) },
		func(w *world, r *rand.Rand) (string, func()) { return w.freeze(pick(r, w.nodes)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.freeze(pick(r, w.nodes)) },
		func(w *world, r *rand.Rand) (string, func()) { return w.cut(pick(r, w.nodes), w.nodes...) },
		func(w *world, r *rand.Rand) (string, func()) { return w.cut(pick(r, w.nodes), w.instances...) },
	}
)

// strike applies one fault after another until ctx ends, and leaves none active.
func (w *world) strike(ctx context.Context, faults []fault, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	for pause(ctx, w.lease+upTo(5*w.lease)) {
		what, end := pick(r, faults)(w, r)
		for end == nil {
			what, end = pick(r, faults)(w, r)
		}
		duration := upTo(4 * w.lease).Round(time.Millisecond)
		log.Printf("%s, for %v", what, duration)
		pause(ctx, duration)
		end()
	}
}

// someInstance mostly returns the leader.
func (w *world) someInstance(r *rand.Rand) *server {
	if other := pick(r, w.instances); r.IntN(4) == 0 {
		return other
	}
	return w.leader.Load()
}

func (w *world) crash(servers ...*server) (string, func()) {
	w.kill(servers...)
	return fmt.Sprint("kill -9 ", servers), func() { w.start(servers...) }
}

// wipe replaces instances by new ones, which have to start from a snapshot.
func (w *world) wipe(servers ...*server) (string, func()) {
	what, end := w.crash(servers...)
	for _, s := range servers {
		// Its children may still be writing.
		w.must(eventually(context.Background(), func(context.Context) error { return os.RemoveAll(s.data) }))
	}
	return what + " and delete the data", end
}

func (w *world) freeze(s *server) (string, func()) {
	w.signal(s, syscall.SIGSTOP)
	return fmt.Sprint("SIGSTOP ", s), func() { w.signal(s, syscall.SIGCONT) }
}

// cut drops the packets between a server and others. The clients still reach every instance.
func (w *world) cut(s *server, others ...*server) (string, func()) {
	others = slices.DeleteFunc(slices.Clone(others), func(other *server) bool { return other == s })
	return fmt.Sprint("cut ", s, " from ", others), w.drop(func(from, to int) bool {
		return from == s.host && hasHost(others, to) || to == s.host && hasHost(others, from)
	})
}

// deafen drops the nodes' answers to an instance, so that its appends succeed without its knowledge.
func (w *world) deafen(s *server) (string, func()) {
	return fmt.Sprint(s, " hears no node"), w.drop(func(from, to int) bool {
		return to == s.host && hasHost(w.nodes, from)
	})
}

func (w *world) drop(link func(from, to int) bool) (end func()) {
	if w.network == nil {
		return nil
	}
	return w.network.Impose(&network.Rule{Link: link, Loss: 1})
}

func (s *server) String() string { return s.name }

func hasHost(servers []*server, host int) bool {
	return slices.ContainsFunc(servers, func(s *server) bool { return s.host == host })
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// pause waits, and reports whether ctx is still alive.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
