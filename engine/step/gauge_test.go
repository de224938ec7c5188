package step

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication/node"
)

var _ Disk = (*store.Store)(nil)

type timedDisk struct{ takes, took, present atomic.Int64 }

func (d *timedDisk) SyncTimes() (last, present time.Duration) {
	return time.Duration(d.took.Load()), time.Duration(d.present.Load())
}

func (d *timedDisk) Space() node.Space { return node.Space{} }

func (d *timedDisk) RefreshMeta(string, []byte) error {
	time.Sleep(time.Duration(d.takes.Load()))
	d.took.Store(d.takes.Load())
	return nil
}

// TestSyncGauge fails if a change of an idle disk goes unnoticed, or if a caller waits for a disk that is known to be slow.
func TestSyncGauge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quick, slow = time.Millisecond, time.Second
		var disk timedDisk
		g := Gauge{Disk: &disk}
		for _, c := range []struct{ takes, shown, wait time.Duration }{
			{quick, quick, quick}, {slow, slow, slow}, {slow, slow, 0}, {quick, slow, 0}, {quick, quick, quick},
		} {
			disk.takes.Store(int64(c.takes))
			began := time.Now()
			if got := g.syncTime(t.Context()); got != c.shown || time.Since(began) != c.wait {
				t.Errorf("got %v after %v, want %+v", got, time.Since(began), c)
			}
			time.Sleep(2 * slow)
		}
	})
}

// TestFirstSlowSync fails if the beginning of a slow sync is taken for its whole time.
func TestFirstSlowSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk timedDisk
		disk.takes.Store(int64(time.Second))
		disk.present.Store(int64(2 * quickSync))
		g := Gauge{Disk: &disk}
		defer g.Close()
		if got := g.syncTime(t.Context()); got != time.Second {
			t.Errorf("a sync is said to take %v", got)
		}
	})
}
