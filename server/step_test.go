package server

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication/node"
)

type timedDisk struct{ takes, took atomic.Int64 }

func (d *timedDisk) SyncTime() time.Duration { return time.Duration(d.took.Load()) }
func (d *timedDisk) Space() node.Space       { return node.Space{} }

func (d *timedDisk) RefreshMeta(string, []byte) error {
	time.Sleep(time.Duration(d.takes.Load()))
	d.took.Store(d.takes.Load())
	return nil
}

// TestSyncGauge fails if a change of an idle disk goes unnoticed, or if a caller waits for a disk that is known to be slow.
func TestSyncGauge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quick, slow = time.Millisecond, time.Second
		var g syncGauge
		var disk timedDisk
		for _, c := range []struct{ takes, shown, wait time.Duration }{
			{quick, quick, quick}, {slow, slow, slow}, {slow, slow, 0}, {quick, slow, 0}, {quick, quick, quick},
		} {
			disk.takes.Store(int64(c.takes))
			began := time.Now()
			if got := g.measure(t.Context(), &disk); got != c.shown || time.Since(began) != c.wait {
				t.Errorf("got %v after %v, want %+v", got, time.Since(began), c)
			}
			time.Sleep(2 * slow)
		}
	})
}
