package server

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/replication/node"
)

// measureStep returns how long a sync and a round trip between the nodes take now.
func (s *server) measureStep(ctx context.Context) time.Duration {
	return s.syncs.measure(ctx, s.store) + s.net.Pace().Trips(1)
}

// syncGauge tells how long a sync takes. Renewals need no disk, so the disk of a node may have become slow unnoticed, and
// the gauge tests it on demand. It is safe for concurrent use.
type syncGauge struct {
	mu      sync.Mutex    // guards what follows
	running chan struct{} // closed at the end of the test; nil while there is none
	ended   time.Time     // of the last test
}

// gaugedDisk is a store.Store.
type gaugedDisk interface {
	SyncTime() time.Duration
	Space() node.Space
	RefreshMeta(name string, value []byte) error
}

const (
	// metaSyncTest is a record that nothing reads. A batch without writes would not do: the journal skips its sync.
	metaSyncTest = "sync test"
	// testEvery limits the load that callers can cause.
	testEvery = time.Second / 2
	// quickSync is the longest sync that is worth waiting for.
	quickSync = 200 * time.Millisecond
	// testPatience limits the wait for a disk that has just become slow.
	testPatience = 2 * time.Second
)

// measure waits for a test only if the disk has been quick so far. A client that is about to move its claim cannot spare a
// slow sync, and asks again if the answer keeps it from moving.
func (g *syncGauge) measure(ctx context.Context, disk gaugedDisk) time.Duration {
	if running := g.maybeTest(disk); running != nil && disk.SyncTime() <= quickSync {
		select {
		case <-running:
		case <-time.After(testPatience):
		case <-ctx.Done():
		}
	}
	return disk.SyncTime()
}

func (g *syncGauge) maybeTest(disk gaugedDisk) (running <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running != nil || time.Since(g.ended) < testEvery || disk.Space().Room == node.RoomNone {
		return g.running
	}
	g.running = make(chan struct{})
	go func() {
		_ = disk.RefreshMeta(metaSyncTest, []byte{0}) // if the disk fails, the store ends the node
		g.mu.Lock()
		defer g.mu.Unlock()
		close(g.running)
		g.running, g.ended = nil, time.Now()
	}()
	return g.running
}
