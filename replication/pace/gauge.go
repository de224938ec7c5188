// Package pace measures how slow the nodes of a cluster are, so that timeouts can tell slow from dead.
// replication.Pace says what is done with the result.
//
// The transport pings every peer all the time. Neither a single stall nor a slow minority may stretch timeouts, since
// those are the failures that timeouts exist for. So the gauge takes each peer's slowest round trip of each recent
// second, and uses the second slowest of those. The pace is the round trip within which a majority of the nodes
// answers.
//
// To test it: go test ./replication/pace
package pace

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

const (
	// memory is how long a round trip is remembered.
	memory = 10 * time.Second
	// The constant slowest limits the pace. A higher limit would be useless, because the transport closes a connection
	// whose round trips take only a little longer.
	slowest = 3 * time.Second
)

// Gauge measures the pace on one node. The zero value is ready, and any goroutine may call it.
type Gauge struct {
	pace atomic.Int64

	mu     sync.Mutex // guards what follows
	peers  map[replication.NodeID][]peak
	expiry *time.Timer // forgets the pace when no peer answers any more
}

// peak is the slowest of the round trips that have ended within one second. The answers that one stall has held up
// arrive together, and so count once.
type peak struct {
	from time.Time
	trip time.Duration
}

// Pace returns the pace as of the last round trip.
func (g *Gauge) Pace() replication.Pace { return replication.Pace(g.pace.Load()) }

// Observe records a round trip to a peer that has just ended.
func (g *Gauge) Observe(peer replication.NodeID, trip time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.peers == nil {
		g.peers = make(map[replication.NodeID][]peak)
		g.expiry = time.AfterFunc(memory, func() { g.pace.Store(0) })
	}
	now := time.Now()
	peaks := slices.DeleteFunc(g.peers[peer], func(p peak) bool { return now.Sub(p.from) > memory })
	if last := len(peaks) - 1; last >= 0 && now.Sub(peaks[last].from) < time.Second {
		peaks[last].trip = max(peaks[last].trip, trip)
	} else {
		peaks = append(peaks, peak{now, trip})
	}
	g.peers[peer] = peaks
	if trip > replication.UsualTrip || g.Pace() > 0 {
		g.pace.Store(int64(replication.PaceOf(min(g.majorityTripLocked(now), slowest))))
		g.expiry.Reset(memory)
	}
}

// majorityTripLocked returns the round trip within which a majority answers. It leaves out the peers that no longer
// answer.
func (g *Gauge) majorityTripLocked(now time.Time) time.Duration {
	trips := []time.Duration{0} // to this node
	for peer, peaks := range g.peers {
		if now.Sub(peaks[len(peaks)-1].from) > memory {
			delete(g.peers, peer)
		} else {
			trips = append(trips, secondSlowest(peaks))
		}
	}
	slices.Sort(trips)
	return trips[len(trips)/2]
}

func secondSlowest(peaks []peak) time.Duration {
	var first, second time.Duration
	for _, p := range peaks {
		first, second = max(first, p.trip), max(second, min(first, p.trip))
	}
	return second
}
