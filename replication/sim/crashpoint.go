package sim

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// CrashPoint names one write of a run, at which the writing node crashes. Up to that write, the run is the same as
// without the crash.
type CrashPoint struct {
	Write int // counted from 1 over all nodes; 0 for none
	How   Crash
}

// Crash says what is left of the write at which a node crashed.
type Crash uint8

const (
	CrashBefore Crash = iota // it was not begun
	CrashLost                // it was done but not synced, and all unsynced writes are lost
	CrashKept                // it was done and all unsynced writes survive, but the machine was not told
	crashes
)

func (p CrashPoint) String() string {
	return fmt.Sprintf("%d/%s", p.Write, [...]string{"before", "lost", "kept"}[p.How])
}

// ParseCrashPoint parses the output of String.
func ParseCrashPoint(s string) (p CrashPoint, err error) {
	var how string
	if _, err := fmt.Sscanf(s, "%d/%s", &p.Write, &how); err != nil {
		return p, fmt.Errorf("crash point %q is not like 17/lost: %w", s, err)
	}
	for p.How = range crashes {
		if p.String() == s {
			return p, nil
		}
	}
	return p, fmt.Errorf("crash point %q: known are before, lost and kept", s)
}

// AtEveryWrite repeats the run o with a crash at each write of its fault phase, once for each kind of Crash. It passes
// every result to its function argument, and stops at the first failure.
func AtEveryWrite(o Options, each func(Result)) {
	o.Crash = CrashPoint{}
	r := Run(o)
	each(r)
	for n := 1; n <= r.Writes && r.Failure == nil; n++ {
		for how := range crashes {
			o.Crash = CrashPoint{n, how}
			crashed := Run(o)
			each(crashed)
			if crashed.Failure != nil {
				return
			}
		}
	}
}

// crashPoint reports whether the run's crash point is among the given writes, and returns the writes to do before the
// crash.
func (h *host) crashPoint(writes []replication.Write) ([]replication.Write, bool) {
	w := h.world
	if w.healing != nil {
		return writes, false
	}
	at := w.options.Crash.Write - w.writes // the index in writes, from 1
	w.writes += len(writes)
	if at < 1 || at > len(writes) {
		return writes, false
	}
	if w.options.Crash.How == CrashBefore {
		at--
	} else {
		h.survives = &w.options.Crash.How
	}
	return writes[:at], true
}

// surviving decides how many of n unsynced writes survive a crash.
func (h *host) surviving(n int) int {
	how := h.survives
	h.survives = nil
	switch {
	case how == nil:
		return h.world.rand.IntN(n + 1)
	case *how == CrashLost:
		return 0
	}
	return n
}
