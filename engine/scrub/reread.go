package scrub

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/replication"
)

// rereader is a storage whose caches may hide damage from a scan until the node restarts. Its methods read the files
// directly: see store.Store. Any check that declares a replica intact has to use them.
type rereader interface {
	Reread(id replication.StreamID, from, to replication.EntryID) error
	RereadStart() error
	RereadSome(pace func(bytes int) bool) error
	DamageFound() uint64
}

// damageFound returns a number that rises whenever the storage finds another damaged file, or a bad sector.
func (v *Verifier) damageFound() uint64 {
	if disk, ok := v.cfg.Storage.(rereader); ok {
		return disk.DamageFound()
	}
	return 0
}

// startCheck is the last result of RereadStart. The check is the same for all streams, and may read 64 MiB of the
// store's journal.
type startCheck struct {
	damaged atomic.Bool // err reports damage; can be read without waiting for mu

	mu    sync.Mutex // held during the check; guards what follows
	err   error
	until time.Duration // the uptime at which it expires
}

// checkStart returns an error if the node would be unable to load its replicas after a restart. A result is reused
// for nine times as long as the check took, but for at most a second.
func (v *Verifier) checkStart() error {
	disk, ok := v.cfg.Storage.(rereader)
	if !ok {
		return nil
	}
	c := &v.startCheck
	c.mu.Lock()
	defer c.mu.Unlock()
	began := v.uptime()
	if began < c.until {
		return c.err
	}
	err := disk.RereadStart()
	if damaged := isDamagedDirectory(err); !c.damaged.Swap(damaged) && damaged {
		v.cfg.Logger.Error("this node may not start again: drain it, and replace its disk", "error", err)
	}
	ended := v.uptime()
	c.err, c.until = err, ended+min(9*(ended-began), time.Second)
	return err
}

func isDamagedDirectory(err error) bool {
	dir, ok := errors.AsType[*datadir.Error](err)
	return ok && dir.Kind == datadir.Damaged
}

// rereadTries is how many damaged tables one step may find.
const rereadTries = 8

// stepOnDisk is like step, but reports a run as whole only if it is also intact in the files.
func (w *walk) stepOnDisk(l limit) (r Run, ok bool, err error) {
	disk, hides := w.storage.(rereader)
	for range rereadTries {
		before := *w
		if r, ok, err = w.step(l); !ok || r.State != RunWhole || !hides {
			return r, ok, err
		}
		if err = disk.Reread(w.stream, r.First, r.Last); err == nil {
			return r, true, nil
		}
		*w = before
		if !errors.As(err, new(*store.CorruptError)) {
			break
		}
	}
	return Run{}, false, err
}
