//go:build linux

package main

import (
	"context"
	"fmt"
	"regexp"
	"sync"
	"time"
)

// holdLimit is how long a pod may refuse or delay a row during a rollout, while it is ready and connected to all its
// peers.
const holdLimit = 5 * time.Second

// referee measures how long one pod refuses or delays rows without an excuse. The pod is excused while it is not
// ready, or not connected to one of its peers.
type referee struct {
	pod     *pod
	access  access
	excused time.Time // when the pod last had an excuse; only the method held uses this field

	mu    sync.Mutex      // guards owing
	owing map[string]debt // by the session's task
}

// debt describes a session's wait for its next success.
type debt struct {
	since   time.Time // when its first round after the last success began
	trouble error     // the error of the last round, if one has failed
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

// held returns the longest current wait of any session, and a description of each wait. A pod that runs the earlier
// release is always excused, because that release cannot call a peer whose DNS name is stale.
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
