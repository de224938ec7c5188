package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

const (
	// StallTime is how long a write may wait for the disk before readers turn to other nodes.
	StallTime = 250 * time.Millisecond
	// probeAfter is the age of the last sync at which Synced asks for a new one.
	probeAfter = time.Second
	// syncedLately is the greatest age of the last sync that Synced accepts.
	syncedLately = 2 * time.Second
	// maxSlowWait is how long a write may take before it counts as hung instead of slow. It equals the default of
	// append_timeout.
	maxSlowWait = 10 * time.Second
)

// health watches whether the disk makes progress. A disk that hangs reports no error.
type health struct {
	applying, syncing busySince

	mu       sync.Mutex       // guards what follows
	syncedAt replication.Time // when the last sync ended; 0 before the first
	next     chan struct{}    // closed by the next sync; nil while no probe is under way
	probedAt replication.Time // when that probe began
	took     [2]time.Duration // the last sync, and the one before it
}

// busySince is the start of the operation that is under way; 0 if there is none.
type busySince struct{ at atomic.Int64 }

func (b *busySince) begin(now replication.Time) { b.at.Store(max(int64(now), 1)) }
func (b *busySince) start() replication.Time    { return replication.Time(b.at.Load()) }
func (b *busySince) end()                       { b.at.Store(0) }

// age is for how long the operation has been under way; 0 if there is none.
func (b *busySince) age(clock Clock) time.Duration {
	if at := b.at.Load(); at != 0 {
		return clock.Now().Sub(replication.Time(at))
	}
	return 0
}

// synced records the end of a sync.
func (h *health) synced(began, now replication.Time) {
	h.syncing.end()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.syncedAt, h.took = now, [2]time.Duration{now.Sub(began), h.took[0]}
	if h.next != nil {
		close(h.next)
		h.next = nil
	}
}

func (h *health) syncedWithin(now replication.Time, d time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.syncedAt != 0 && now.Sub(h.syncedAt) < d
}

// probe makes the disk sync, and returns a channel that is closed after the next sync. Only one probe is
// under way at a time, so none pile up behind a disk that hangs.
func (d *disk) probe() <-chan struct{} {
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.next == nil {
		h.next, h.probedAt = make(chan struct{}), d.clock.Now()
		d.put([]diskJob{{}})
	}
	return h.next
}

// Stalled reports whether a write has been waiting for the disk for StallTime or longer.
func (n *Node) Stalled() bool {
	h := &n.disk.health
	return max(h.applying.age(n.config.Clock), h.syncing.age(n.config.Clock)) >= StallTime
}

// SyncTimes says how quick a disk is.
type SyncTimes struct {
	Oldest time.Duration // for how long the oldest write has been waiting to be durable; 0 if none waits
	Last   time.Duration // how long the last sync took
	Recent time.Duration // the quicker of the last two syncs, since any disk has a slow one at times
}

// SyncTimes returns at once, even while the disk hangs.
func (n *Node) SyncTimes() SyncTimes {
	h, clock := &n.disk.health, n.config.Clock
	h.mu.Lock()
	defer h.mu.Unlock()
	t := SyncTimes{Last: h.took[0], Recent: min(h.took[0], h.took[1])}
	t.Oldest = max(h.applying.age(clock), h.syncing.age(clock))
	if h.next != nil {
		t.Oldest = max(t.Oldest, clock.Now().Sub(h.probedAt))
	}
	return t
}

// Synced reports whether the disk has completed a sync lately. On an idle node it starts a sync, and waits for that
// sync until ctx ends. That costs at most one sync a second, and none while no caller asks.
func (n *Node) Synced(ctx context.Context) bool {
	h, clock := &n.disk.health, n.config.Clock
	switch {
	case h.syncedWithin(clock.Now(), probeAfter):
		return true
	case n.config.Storage.Space().Room == RoomNone: // a write that fails would stop the node
		return !n.Stalled()
	}
	select {
	case <-n.disk.probe():
	case <-ctx.Done():
	case <-n.stopping:
	}
	return n.SyncTimes().onSchedule() || h.syncedWithin(clock.Now(), syncedLately)
}

// onSchedule reports whether the sync under way has taken less than twice as long as the last one. Without this
// allowance, a slow disk would seem to hang, and its node would not count as ready. If all disks were slow, a load
// balancer would then close every session.
func (t SyncTimes) onSchedule() bool {
	return t.Oldest < 2*t.Last && max(t.Oldest, t.Last) < maxSlowWait
}
