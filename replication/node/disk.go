package node

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// disk does the writes of all shards. One goroutine applies the queued writes as one batch.
// Another one waits until each batch is durable, and tells the shards. So a batch is applied
// while the one before it is synced, and the writes that arrive in the meantime make the next
// batch. A single write is never delayed; under load the batches grow by themselves.
//
// Limits.DiskBytes bounds the queue: above it, shards drop the messages that would add entries
// (full). An error is final: nothing is reported as durable any more, and the node stops.
type disk struct {
	storage    Storage
	shards     []*shard
	fail       func(error) // stops the node
	onSync     func(time.Duration)
	clock      Clock
	limit      int64 // for queued
	batchBytes int   // size of a batch, in bytes of entries

	jobs     *queue[diskJob]
	queued   atomic.Int64  // bytes of entries in jobs
	free     chan *batch   // batches to fill; empty while all are on their way
	applied  chan *batch   // batches to wait for; has room for all
	failed   chan struct{} // closed when a sync has failed: nothing may be applied any more
	written  written
	budget   spaceBudget
	pressure pressure
	headroom headroom
	health   health
}

// diskJob is a write, or the removal of a replica. The zero job asks for a sync.
type diskJob struct {
	owner *replica
	write replication.Write
	cost  int64      // of write in the budget; put sets it
	drop  chan error // if not nil: drop the replica and send the result
}

// diskMark is the place of a replica in the batch that is being filled.
type diskMark struct {
	batch uint64
	index int
}

// batch is a list of writes that become durable together.
type batch struct {
	pending Pending
	cost    int64            // of its writes in the budget
	began   replication.Time // when the storage began to apply it
	synced  [][]synced       // a list for each shard, with one item for each replica
}

func newDisk(c *Config, space Space, fail func(error)) *disk {
	d := &disk{
		storage:    c.Storage,
		fail:       fail,
		onSync:     c.OnSync,
		clock:      c.Clock,
		limit:      int64(c.Limits.DiskBytes),
		batchBytes: c.Limits.BatchBytes,
		jobs:       newQueue[diskJob](),
		free:       make(chan *batch, c.Limits.Batches),
		applied:    make(chan *batch, c.Limits.Batches),
		failed:     make(chan struct{}),
		written:    written{limit: int64(c.Limits.BatchBytes), some: make(chan struct{}, 1), full: make(chan struct{}, 1)},
	}
	d.budget.checked.Store(&spaceCheck{Space: space})
	d.headroom.load = c.Load
	for range c.Limits.Batches {
		d.free <- &batch{synced: make([][]synced, c.Shards)}
	}
	return d
}

// put queues jobs in order.
func (d *disk) put(jobs []diskJob) {
	space, bytes, cost := d.budget.space(), 0, int64(0)
	for i := range jobs {
		size := sizeOf(jobs[i].write.Entries)
		jobs[i].cost = space.cost(size)
		bytes, cost = bytes+size, cost+jobs[i].cost
	}
	d.budget.taken.Add(cost)
	d.queued.Add(int64(bytes))
	d.jobs.put(jobs)
}

// full reports whether no more entries should be queued.
func (d *disk) full() bool { return d.queued.Load() > d.limit }

// apply runs until the queue is closed and empty, or the storage fails.
func (d *disk) apply() {
	defer close(d.applied)
	a := applier{disk: d}
	for {
		// Get a batch first: until one is free, the queue collects writes.
		if !a.haveBatch() {
			return
		}
		jobs, ok := d.jobs.takeAll(a.jobs)
		if !ok {
			return
		}
		a.jobs = jobs
		if err := a.do(jobs); err != nil {
			d.fail(err)
			return
		}
	}
}

// applier is the state of the goroutine that applies writes.
type applier struct {
	disk    *disk
	batch   *batch // the batch being filled, or nil
	batches uint64 // number of batches filled so far
	jobs    []diskJob
	writes  []replication.Write
}

// haveBatch waits until there is a batch to fill; false if the storage has failed.
func (a *applier) haveBatch() bool {
	if a.batch == nil {
		select {
		case a.batch = <-a.disk.free:
		case <-a.disk.failed:
		}
	}
	select {
	case <-a.disk.failed:
		return false
	default:
		return true
	}
}

// do applies jobs. A replica is dropped after its own last write, and before the first write of
// a new replica of the same stream.
func (a *applier) do(jobs []diskJob) error {
	for len(jobs) > 0 {
		if first := &jobs[0]; first.drop != nil {
			first.drop <- a.disk.storage.Drop(first.owner.stream)
			jobs = jobs[1:]
			continue
		}
		if !a.haveBatch() {
			return nil // the goroutine that saw the failure reports it
		}
		n, bytes := batchOf(jobs, a.disk.batchBytes)
		if err := a.apply(jobs[:n]); err != nil {
			return err
		}
		a.disk.queued.Add(-int64(bytes))
		a.disk.written.add(bytes)
		a.disk.headroom.wrote(a.disk.clock.Now(), n, bytes)
		jobs = jobs[n:]
	}
	return nil
}

// batchOf returns how many of jobs, from the first on, make a batch of at least limit bytes of
// entries, and their size. A batch ends before a drop, and before a write with entries in doubt: earlier
// writes may contain them. A write above the limit is a batch by itself, as Space.Journal assumes.
func batchOf(jobs []diskJob, limit int) (n, bytes int) {
	for n < len(jobs) && jobs[n].drop == nil && bytes < limit && (n == 0 || jobs[n].write.InDoubt == 0) {
		size := sizeOf(jobs[n].write.Entries)
		if bytes > 0 && size > limit {
			break
		}
		bytes += size
		n++
	}
	return n, bytes
}

// apply applies writes as one batch, and passes it on if it needs a sync. A batch of only lazy
// writes needs none: they become durable with the next one that is synced.
func (a *applier) apply(jobs []diskJob) error {
	a.batches++
	b, sync := a.batch, false
	b.began = a.disk.clock.Now()
	for i := range jobs {
		if jobs[i].owner == nil {
			sync = true
			continue
		}
		w := &jobs[i].write
		a.writes = append(a.writes, *w)
		a.mark(jobs[i].owner, w.Seq)
		b.cost += jobs[i].cost
		sync = sync || !w.Lazy
	}
	a.disk.health.applying.begin(b.began)
	pending, err := a.store(&jobs[0], sync)
	a.disk.health.applying.end()
	if err != nil {
		return fmt.Errorf("apply a batch of %d writes: %w", len(jobs), err)
	}
	clear(a.writes)
	a.writes = a.writes[:0]
	if !sync {
		b.reset()
		return nil
	}
	b.pending, a.batch = pending, nil
	a.disk.applied <- b
	return nil
}

// store gives the writes of a batch to the storage, with a copy of any entries in doubt that its first job cuts off.
func (a *applier) store(first *diskJob, sync bool) (Pending, error) {
	cut := &first.write
	if cut.InDoubt == 0 {
		return a.disk.storage.Apply(a.writes, sync)
	}
	n := first.owner.shard.node
	tail, writes, err := n.copyTail(cut)
	if err != nil {
		return nil, fmt.Errorf("set aside the last entries of stream %d: %w", cut.Stream, err)
	}
	for i := range writes {
		a.disk.written.add(sizeOf(writes[i].Entries))
	}
	pending, err := a.disk.storage.Apply(append(writes, a.writes...), sync)
	if err == nil && len(writes) > 0 {
		n.addCopy(tail)
		n.config.Logger.Info("entries that are too old to compare are set aside until the members are complete",
			"stream", cut.Stream, "first_entry", cut.Above+1, "last_entry", cut.InDoubt)
	}
	return pending, err
}

// mark records in the batch that owner's writes go up to seq.
func (a *applier) mark(owner *replica, seq uint64) {
	list := &a.batch.synced[owner.shard.index]
	if owner.disk.batch != a.batches {
		owner.disk = diskMark{batch: a.batches, index: len(*list)}
		*list = append(*list, synced{owner: owner, stream: owner.stream})
	}
	(*list)[owner.disk.index].seq = seq
}

// wait waits for each batch to be durable, in order, until there are no more or one fails.
func (d *disk) wait() {
	for b := range d.applied {
		d.health.syncing.begin(b.began)
		if err := b.pending.Wait(); err != nil {
			close(d.failed)
			d.fail(fmt.Errorf("sync a batch: %w", err))
			return
		}
		d.budget.spent.Add(b.cost)
		b.cost = 0
		now := d.clock.Now()
		d.pressure.observe(b.began, now)
		d.health.synced(b.began, now)
		d.onSync(now.Sub(b.began))
		for i, s := range d.shards {
			s.inbox.putSynced(b.synced[i])
		}
		b.reset()
		d.free <- b
	}
}

func (b *batch) reset() {
	b.pending = nil
	for i := range b.synced {
		clear(b.synced[i])
		b.synced[i] = b.synced[i][:0]
	}
}
