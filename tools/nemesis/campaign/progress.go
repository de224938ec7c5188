package campaign

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/tools/rig"
)

// RecoveryLimit is the default time within which clients must succeed again after a fault.
const RecoveryLimit = time.Minute

// Progress follows something that has to work again after each fault, such as the appends to a stream.
type Progress struct {
	Limit  time.Duration              // the time allowed for a recovery; change it only in Prepare
	Leader atomic.Pointer[rig.Server] // the server that currently does the tracked work; faults aim at it; may be nil

	name   string
	report *Report

	mu        sync.Mutex // guards what follows
	successes int
	latest    time.Duration // when the latest successful request was sent
	hits      []hit         // the faults from which it has not recovered
}

type hit struct {
	fault string
	at    time.Duration
}

// Track returns a new Progress. Call it in Prepare.
func (r *Run) Track(name string) *Progress {
	p := &Progress{Limit: RecoveryLimit, name: name, report: r.Report}
	r.tracked = append(r.tracked, p)
	return p
}

// Succeeded records the success of a request that was sent at a time of Run.Now.
func (p *Progress) Succeeded(sent time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.successes++
	p.latest = max(p.latest, sent)
	p.hits = slices.DeleteFunc(p.hits, func(h hit) bool {
		if h.at <= sent {
			p.report.Time("recovery from "+h.fault, p.report.Now()-h.at)
		}
		return h.at <= sent
	})
}

// Hit begins to time the recovery from a fault.
func (p *Progress) Hit(fault string, at time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hits = append(p.hits, hit{fault, at})
}

func (p *Progress) state() (successes int, latest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.successes, p.latest
}

// awaitProgress waits until each tracked Progress has had the given number of further successes. The last one must
// come from a request that was sent after the call.
func (r *Run) awaitProgress(ctx context.Context, more int) error {
	var group errgroup.Group
	since := r.Now()
	for _, p := range r.tracked {
		before, _ := p.state()
		group.Go(func() error {
			return rig.Retry(ctx, p.Limit, func(context.Context) error {
				if n, latest := p.state(); n < before+more || latest < since {
					return fmt.Errorf("%s makes no progress: %d requests have succeeded", p.name, n-before)
				}
				return nil
			})
		})
	}
	return group.Wait()
}
