package sim

import (
	"errors"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// disk simulates the storage of one process: its replicas and its metadata records.
//
// A change is visible at once, but durable only after a sync. To simulate a crash, the disk keeps an image of its
// content after each change. For example, if the changes A, B and C are made and only A is synced, the next process
// finds the image after A, after B or after C, at random.
type disk struct {
	*memstore.Store // the current content
	host            *host
	testing         atomic.Pointer[time.Time]  // when the running RefreshMeta began; nil if none is running
	checked         atomic.Pointer[node.Space] // the result of the last CheckSpace

	mu      sync.Mutex // guards the rest
	records map[string][]byte
	dropped map[replication.StreamID]replication.ConfigNumber // streams whose replicas were deleted, and their configurations
	// states holds the image of the last sync, and one image for each later change.
	states   []diskImage
	changes  int           // number of changes up to the last of states
	detached bool          // its process has ended, or is a clone: the ledger ignores its changes
	ready    time.Time     // when the last sync ends
	took     time.Duration // the duration of the last completed sync
}

// diskImage is the content of a disk after one of its changes. It is immutable.
type diskImage struct {
	streams *memstore.Store
	records map[string][]byte
	dropped map[replication.StreamID]replication.ConfigNumber
}

// newDisk returns a disk with the content of s.
func newDisk(h *host, s diskImage) *disk {
	h.world.ledger.mount(h, s.streams)
	return &disk{Store: s.streams.Clone(), host: h, records: s.records, dropped: s.dropped, states: []diskImage{s},
		detached: h.world.isClone}
}

// crash returns what the next process finds if this one crashes.
func (d *disk) crash(r *rand.Rand) diskImage {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detached = true
	return d.states[r.IntN(len(d.states))]
}

// synced returns what a snapshot of the disk has.
func (d *disk) synced() diskImage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.states[0]
}

// last returns what the next process finds if this one closes cleanly.
func (d *disk) last() diskImage {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detached = true
	return d.states[len(d.states)-1]
}

// changedLocked records the state after a change. The change is durable once Wait has been called on the result. If the
// argument is nil, the ledger assumes that any stream may have changed. An empty list says that no stream has changed.
func (d *disk) changedLocked(writes []replication.Write) *pending {
	d.states = append(d.states, diskImage{streams: d.Store.Clone(), records: d.records, dropped: d.dropped})
	if !d.detached {
		d.host.world.ledger.changed(d.host, d.states[len(d.states)-1].streams, writes)
	}
	d.changes++
	d.ready = later(d.ready.Add(nextSyncGap), time.Now().Add(d.host.syncTime()))
	d.ready = d.ready.Add(d.host.world.weights.bandwidth.writeTime(writes))
	return &pending{disk: d, change: d.changes, began: time.Now(), ready: d.ready}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// pending is a change whose sync is under way.
type pending struct {
	disk   *disk
	change int
	began  time.Time
	ready  time.Time
}

// Wait implements node.Pending.
func (p *pending) Wait() error {
	time.Sleep(time.Until(p.ready))
	p.disk.host.hangs.wait()
	p.disk.host.sleepPaused()
	d := p.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	d.took = time.Since(p.began)
	if gone := len(d.states) - 1 - (d.changes - p.change); gone > 0 {
		d.states = d.states[gone:]
	}
	if !d.detached {
		d.host.world.ledger.synced(d.host, d.states[0].streams)
	}
	return nil
}

// Apply implements node.Storage.
func (d *disk) Apply(writes []replication.Write, sync bool) (node.Pending, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range writes {
		// A node that has left a stream may become a member again, with a later configuration.
		id, state := writes[i].Stream, writes[i].State
		if left, ok := d.dropped[id]; ok && id == node.StreamOf(id) && (state == nil || state.Config.Number <= left) {
			d.host.world.fail("dropped is gone", "%s makes a replica of stream %d again, which it had dropped", d.host, id)
		} else if ok {
			d.dropped = maps.Clone(d.dropped)
			delete(d.dropped, id)
		}
	}
	if _, err := d.Store.Apply(writes, sync); err != nil {
		return nil, err
	}
	return d.changedLocked(writes), nil
}

// Drop implements node.Storage.
func (d *disk) Drop(id replication.StreamID) error {
	d.mu.Lock()
	l, _, err := d.Store.Load(id)
	if err := errors.Join(err, d.Store.Drop(id)); err != nil {
		d.mu.Unlock()
		return err
	}
	d.dropped = maps.Clone(d.dropped)
	d.dropped[id] = max(1, l.State.Config.Number)
	p := d.changedLocked(nil)
	d.mu.Unlock()
	return p.Wait()
}

// Meta implements catalog.Meta.
func (d *disk) Meta(name string) (value []byte, ok bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	value, ok = d.records[name]
	return value, ok, nil
}

// SetMeta implements catalog.Meta.
func (d *disk) SetMeta(name string, value []byte) error {
	d.mu.Lock()
	d.records = maps.Clone(d.records)
	d.records[name] = value
	p := d.changedLocked([]replication.Write{})
	d.mu.Unlock()
	return p.Wait()
}

// RefreshMeta implements step.Disk.
func (d *disk) RefreshMeta(name string, value []byte) error {
	d.testing.Store(new(time.Now()))
	defer d.testing.Store(nil)
	return d.SetMeta(name, value)
}

// SyncTimes implements step.Disk. The syncs of this disk overlap, so there is no single current sync. The second
// result is the age of the running RefreshMeta, with which the node probes its disk.
func (d *disk) SyncTimes() (last, present time.Duration) {
	if began := d.testing.Load(); began != nil {
		present = time.Since(*began)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.took, present
}
