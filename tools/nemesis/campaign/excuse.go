package campaign

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// The manual promises that a healthy leader stays, that a free stream gets a leader, and that a hung leader is
// replaced. Breaking one of these promises is a violation, unless the run has an excuse. Excuses are derived from the
// injected faults, not from measured delays. Otherwise a bug that makes the nodes slow would excuse itself.

const (
	// minPromisedLease is the shortest lease for which the promises are checked. With a shorter lease, a busy machine
	// alone causes delays of more than a twentieth of it.
	minPromisedLease = 5 * time.Second
	// aftermath is the number of leases for which a fault may still have an effect after it has ended.
	aftermath = 2
)

// moves are the routine operations that move the members of a stream or the session of its leader.
var moves = []string{"members", "replicas", "drain", "drain-fully", "deploy"}

// excuse returns why leaders may fail during these faults, or "" if they may not.
func excuse(faults []Fault) string {
	var crawling, moving, bad, electing bool
	for _, f := range faults {
		switch {
		case slices.Contains(moves, f.Name):
			moving = true
		case f.Lane == Speed:
			crawling = crawling || strings.HasPrefix(f.Name, "crawl-")
			bad = bad || isBadDay(f)
		case f.Lane == Elections:
			electing = true
		default:
			return "a failure"
		}
	}
	if bad && (moving || electing) {
		return "a move or an election on a bad day"
	}
	if crawling && moving {
		return "a move on crawling nodes"
	}
	return ""
}

// faultLog remembers when faults were in effect. It is safe for concurrent use.
type faultLog struct {
	mu     sync.Mutex
	faults []Fault
	ended  []time.Duration // when each fault ended, by Run.Now; far in the future while it lasts
}

func (l *faultLog) begin(f Fault, now func() time.Duration) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := len(l.faults)
	l.faults, l.ended = append(l.faults, f), append(l.ended, now()+forever)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.ended[i] = now()
	}
}

func (l *faultLog) since(t time.Duration) (faults []Fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, f := range l.faults {
		if l.ended[i] >= t {
			faults = append(faults, f)
		}
	}
	return faults
}

// CommandStopped is like LeaderFailed, for "walle lead". That command stops its child a quarter of the lease early on
// purpose, so a close call excuses it too.
func (r *Run) CommandStopped(stream, what string) {
	if r.comparison.excuses(closeCall, stream, r.Now()-r.Lease) {
		r.Count("leaders excused by "+closeCall, 1)
		return
	}
	r.LeaderFailed(stream, r.Now(), what)
}

func isBadDay(f Fault) bool { return strings.HasPrefix(f.Name, "bad-") }

// LeaderFailed reports that a promise about leaders was broken, between the given time (a value of Run.Now) and the
// present. The failure is counted under its excuse. If it has no excuse, it is a violation.
func (r *Run) LeaderFailed(stream string, since time.Duration, what string) {
	faults := r.struck.since(since - aftermath*r.Lease)
	switch cause := excuse(faults); {
	case cause != "":
		r.Count("leaders excused by "+cause, 1)
	case r.comparison.excuses(plainLapse, stream, since-r.Lease):
		r.Count("leaders excused by "+plainLapse, 1)
	case r.Lease < minPromisedLease:
		r.Count("leaders excused by a short lease", 1)
	default:
		r.Fail("without a cause, during %v: %s", faults, what)
	}
}
