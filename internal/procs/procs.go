// Package procs runs a node on one processor of Go's runtime while that is enough for its appends.
//
// With an idle processor, each hand-over between goroutines wakes a thread, which usually finds nothing to do. With a
// single one, the goroutines of an append run one after the other on the same thread. But then any long computation
// delays the appends. So the process has all its processors
//
//   - for a second after Widen, which such work calls when it begins,
//   - for a second after it has nearly filled one processor, or has been late for a timer, and
//   - while appends are rare.
//
// Only speed depends on this. The environment variable GOMAXPROCS turns it off.
package procs

import (
	"context"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// A window is judged as a whole. Its looks also wake the runtime's monitor, which otherwise preempts nothing.
	look         = 20 * time.Millisecond
	windowLooks  = 5
	late         = 15 * time.Millisecond
	full         = 0.75 // of a processor
	frequent     = 8    // syncs in a window
	calmToNarrow = 10   // windows in a row
)

// process is global, as the runtime is.
var process = newGovernor(processorTime, func(one bool) {
	if one {
		runtime.GOMAXPROCS(1)
	} else {
		runtime.SetDefaultGOMAXPROCS() // which follows a container's limit again
	}
})

// Adapt changes the number of processors until ctx ends. Whatever is sized by GOMAXPROCS must exist by then.
func Adapt(ctx context.Context) {
	if runtime.GOOS == "linux" && os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) > 1 {
		process.run(ctx)
	}
}

// NoteSync counts a sync of appends. It does not block.
func NoteSync() { process.noteSync() }

// Widen returns when the process has all its processors. That may take until a garbage collection has ended.
func Widen() {
	process.widen()
	_, _ = syscall.Write(-1, nil) // any ordinary call wakes the runtime's monitor, which has to preempt long work
}

type governor struct {
	processorTime func() time.Duration
	set           func(one bool)

	syncs  atomic.Int64
	wake   chan struct{} // after every so many syncs
	wanted atomic.Bool   // widen was called in this window

	mu     sync.Mutex // held while narrow changes
	narrow atomic.Bool
}

func newGovernor(processorTime func() time.Duration, set func(one bool)) *governor {
	return &governor{processorTime: processorTime, set: set, wake: make(chan struct{}, 1)}
}

func (g *governor) noteSync() {
	if g.syncs.Add(1)%(frequent*calmToNarrow) == 0 {
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
}

func (g *governor) widen() {
	if !g.wanted.Load() { // it seldom writes, so that the processors can share the cache line
		g.wanted.Store(true)
	}
	if g.narrow.Load() {
		g.change(false)
	}
}

func (g *governor) change(narrow bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.narrow.Swap(narrow) != narrow {
		g.set(narrow)
	}
}

// run sets no timer while syncs are rare.
func (g *governor) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.wake:
		}
		g.wanted.Store(false)
		for calm := 1; ctx.Err() == nil && g.watchWindow(); calm++ {
			if calm == calmToNarrow {
				g.change(true)
			}
		}
		g.change(false)
	}
}

// watchWindow reports whether one processor was enough, and worth having.
func (g *governor) watchWindow() (calm bool) {
	syncs, used, began := g.syncs.Load(), g.processorTime(), time.Now()
	for range windowLooks {
		due := time.Now().Add(look)
		time.Sleep(look)
		if g.wanted.Load() || time.Since(due) > late {
			return false
		}
	}
	share := float64(g.processorTime()-used) / float64(time.Since(began))
	return share < full && g.syncs.Load()-syncs >= frequent
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
