package aging

import (
	"maps"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// measured is the node whose figures count. It never restarts, which would hide a leak.
const measured = 0

// figures are sizes by their names.
type figures map[string]int64

// A figure that grows with the cluster's age would be half as large again in the last third of the run as in the
// second. Most figures rise and fall, so their peaks are compared.
func TestQuietClusterLevelsOff_Slow(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		days := longtest.Or(9, 366)
		c := newCluster(t, longtest.Or[time.Duration](2, 30)*day)
		peaks := [3]figures{{}, {}, {}}
		for number := range days {
			c.liveDay(number)
			peak := peaks[3*number/days]
			for name, value := range c.measure() {
				peak[name] = max(peak[name], value)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(peaks[0])) {
			t.Logf("%-28s %9d %9d %9d", name, peaks[0][name], peaks[1][name], peaks[2][name])
			if before := max(peaks[0][name], peaks[1][name]); peaks[2][name] > before+before/5+swings[name] {
				t.Errorf("%s: the peak has grown from %d to %d", name, before, peaks[2][name])
			}
		}
		c.Close(measured)
		c.Kill(measured)
		c.Start(measured)
		c.WantEntries(measured, c.ledger, c.written...)
	})
}

// swings are by how much a daily sample may miss the peak of a figure.
var swings = figures{
	"files of the store": 230, "files of keys": 4, "bytes of the store": 200 << 10, "operations of a start": 1500,
	"changes of the catalog": 2, "terms in histories": 2, "objects of the heap": 5000,
}

// The catalog keeps a few bytes of each of the last 4,096 dropped streams, and of the last 8,192 changes. That is more
// than a run makes, so they are left out of its size.
const dropBytes, changeBytes = 47, 8

func (c *cluster) measure() figures {
	synctest.Wait()
	n, f := c.Nodes[measured], make(figures)
	fs, dir := n.Disk()
	f["files of the store"], f["bytes of the store"] = c.sizeOf(fs, dir+"/db")
	f["files of keys"], _ = c.sizeOf(vfs.Default, string(c.keyDirs[measured]))
	f["operations of a start"] = c.startCopy(fs, dir)

	saved, _, err := n.Store.Meta("catalog")
	c.must(err)
	s := c.Catalogs[measured].Snapshot()
	f["bytes of the catalog"] = int64(len(saved) - dropBytes*len(s.NameChanges()) - changeBytes*int(s.Version()))
	streams, err := n.Store.Streams()
	c.must(err)
	f["replicas"] = int64(len(streams))
	for _, id := range streams {
		l, _, err := n.Store.Load(id)
		c.must(err)
		f["terms in histories"] += int64(len(l.State.History))
		if id == replication.SystemStream {
			f["changes of the catalog"] = int64(l.Commit - l.State.Base.ID)
		} else if id != c.ledger.ID {
			f["entries that expire"] += int64(l.Commit - l.State.Base.ID)
		}
	}

	runtime.GC()
	runtime.GC() // empties the pools
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	f["bytes of the heap"], f["objects of the heap"] = int64(memory.HeapAlloc), int64(memory.HeapObjects)
	f["goroutines"] = int64(runtime.NumGoroutine())
	return f
}

func (c *cluster) sizeOf(fs vfs.FS, dir string) (files, bytes int64) {
	names, err := fs.List(dir)
	c.must(err)
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin(dir, name))
		c.must(err)
		bytes += info.Size()
	}
	return int64(len(names)), bytes
}

// startCopy opens a copy of a data directory, loads its replicas, and returns how many operations of the disk that took.
func (c *cluster) startCopy(fs vfs.FS, dir string) int64 {
	copied := vfs.NewMem()
	_, err := vfs.Clone(fs, copied, dir, dir)
	c.must(err)
	var operations atomic.Int64
	s, err := store.Open(store.Config{Dir: dir, FS: errorfs.Wrap(copied, errorfs.InjectorFunc(func(errorfs.Op) error {
		operations.Add(1)
		return nil
	}))})
	c.must(err)
	defer func() { c.must(s.Close()) }()
	streams, err := s.Streams()
	c.must(err)
	for _, id := range streams {
		_, _, err := s.Load(id)
		c.must(err)
	}
	synctest.Wait()
	return operations.Load()
}
