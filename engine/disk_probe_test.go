package engine_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
)

// The probe of an idle node must reach the file system, and tell a slow disk from one that hangs.
func TestIdleProbeReachesDisk(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		n := f.Nodes[0]
		var syncTime atomic.Int64
		n.Stop()
		n.TuneStore = func(c *store.Config) {
			c.FS = storetest.Inject(c.FS, func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSyncData {
					time.Sleep(time.Duration(syncTime.Load()))
				}
				return nil
			})
		}
		n.Start()
		probe := func(takes time.Duration) bool {
			syncTime.Store(int64(takes))
			defer syncTime.Store(0)
			defer time.Sleep(takes + 3*time.Second)
			return n.Engine.Status.SyncedHere(t.Context())
		}
		const slow, hung = 800 * time.Millisecond, 10 * time.Second
		if !probe(0) {
			t.Error("a quick disk does not sync")
		}
		for range 2 { // a second hang must not pass for a steady pace
			if probe(hung) {
				t.Error("a hung disk syncs")
			}
		}
		probe(slow)
		if !probe(slow) {
			t.Error("a disk that is steadily slow does not sync")
		}
	})
}
