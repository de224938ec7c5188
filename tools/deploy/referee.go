//go:build linux

package main

import (
	"context"
	"fmt"
	"regexp"
	"sync"
	"time"
)

// holdLimit is for how long a pod that is ready and connected to all its peers may refuse or hold a row in a
// rollout.
const holdLimit = 5 * time.Second

// referee measures for how long one pod refuses or holds a row without an excuse.
type referee struct {
	pod     *pod
	access  access
	excused time.Time // when the pod last had an excuse; only held uses it

	mu    sync.Mutex      // guards owing
	owing map[string]debt // by the session's task
}

// debt is what a session has been waiting for.
type debt struct {
	since   time.Time // when its first round after the last success began
	trouble error     // of the last round, if one has failed
}

func (r *referee) begin(task string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, owes := r.owing[task]; !owes {
		r.owing[task] = debt{since: time.Now()}
	}
}

func (r *referee) end(task string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.owing, task)
	} else {
		r.owing[task] = debt{r.owing[task].since, err}
	}
}

var peerDown = regexp.MustCompile(`(?m)^walle_peer_up\{.*\} 0$`)

// held returns the longest current wait of a session, and what all of them wait for. A pod of the earlier release
// is always excused: it cannot call a peer whose name is stale.
func (r *referee) held(ctx context.Context) (longest time.Duration, waits []string) {
	metrics, err := r.access.metrics(ctx, r.pod)
	if err != nil || peerDown.MatchString(metrics) || !r.pod.ready.Load() || r.pod.isOld() {
		r.excused = time.Now()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for task, d := range r.owing {
		longest = max(longest, min(time.Since(d.since), time.Since(r.excused)))
		waits = append(waits, fmt.Sprintf("%s for %v (last error: %v)", task, time.Since(d.since), d.trouble))
	}
	return longest, waits
}
