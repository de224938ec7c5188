package node

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// disk does the writes of all shards. It has Limits.Batches goroutines, which take turns at applying the queued
// writes as one batch. Each goroutine then waits until its batch is durable, and tells the shards, in the order of
// the batches. So one batch is applied while the previous one is being synced, and the writes that arrive in the
// meantime form the next batch. A single write is never delayed, and under load the batches grow by themselves.
//
// Limits.DiskBytes bounds the queue: above it, shards drop the messages that would add entries (see the method full).
// An error is final: nothing is reported as durable any more, and the node stops.
type disk struct {
	storage Storage
	shards  []*shard
	fail    func(error) // stops the node
	onSync  func(time.Duration, bool)
	clock   Clock
	limit   int64 // the bound on queued

	jobs     *diskQueue
	queued   atomic.Int64  // bytes of entries in jobs
	applier  applier       // belongs to the goroutine that has the turn
	failed   chan struct{} // closed when a sync has failed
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
	cost  int64      // the write's cost in the space budget; put sets it
	drop  chan error // if not nil: drop the replica and send the result
}

// diskMark is the index of a replica's item in the batch that is being filled.
type diskMark struct {
	batch uint64
	index int
}

// batch is a list of writes that become durable together.
type batch struct {
	pending  Pending          // nil if it needs no sync
	after    <-chan struct{}  // the previous batch's reported channel
	reported chan struct{}    // closed when the shards have been told that it is durable
	cost     int64            // the cost of its writes in the space budget
	began    replication.Time // when the storage began to apply it
	synced   [][]synced       // a list for each shard, with one item for each replica
	replicas int              // items in all lists
}

func newDisk(c *Config, space Space, fail func(error)) *disk {
	d := &disk{
		storage: c.Storage,
		fail:    fail,
		onSync:  c.OnSync,
		clock:   c.Clock,
		limit:   int64(c.Limits.DiskBytes),
		jobs:    newDiskQueue(c.Limits.BatchBytes),
		failed:  make(chan struct{}),
		written: written{limit: int64(c.Limits.BatchBytes), some: make(chan struct{}, 1), full: make(chan struct{}, 1)},
	}
	d.budget.checked.Store(&spaceCheck{Space: space})
	d.headroom.load = c.Load
	d.applier = applier{disk: d, latest: make(chan struct{})}
	close(d.applier.latest)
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

// run is one of the goroutines. It ends when the queue is closed and empty, or the storage fails.
func (d *disk) run() {
	b := &batch{synced: make([][]synced, len(d.shards))}
	for jobs, bytes := d.jobs.take(nil); len(jobs) > 0; jobs, bytes = d.jobs.take(jobs) {
		b.began = d.clock.Now()
		d.health.applying.begin(b.began)
		err := d.applier.apply(b, jobs, bytes)
		d.health.applying.end()
		clear(jobs)
		if err != nil {
			d.stop(err)
			return
		}
		d.jobs.release()
		if b.pending != nil {
			d.sync(b)
		}
		b.reset()
	}
}

// stop makes an error final: nothing more is applied.
func (d *disk) stop(err error) {
	d.jobs.abandon()
	d.fail(err)
}

// applier gives writes to the storage.
type applier struct {
	disk    *disk
	batches uint64        // number of batches filled so far
	latest  chan struct{} // the reported channel of the last batch that needs a sync
	cost    int64         // the cost of the writes since that batch
	writes  []replication.Write
}

// apply carries out the jobs that diskQueue.take has returned, and fills in b. A batch of only lazy writes needs no
// sync, since they become durable with the next batch that is synced.
func (a *applier) apply(b *batch, jobs []diskJob, bytes int) error {
	d := a.disk
	if first := &jobs[0]; first.drop != nil {
		first.drop <- d.storage.Drop(first.owner.stream)
		return nil
	}
	a.batches++
	sync := false
	for i := range jobs {
		if jobs[i].owner == nil {
			sync = true
			continue
		}
		w := &jobs[i].write
		a.writes = append(a.writes, *w)
		a.mark(b, jobs[i].owner, w.Seq)
		a.cost += jobs[i].cost
		sync = sync || !w.Lazy
		if len(w.Entries) > 0 {
			d.headroom.appended(b.began)
		}
	}
	pending, err := a.store(&jobs[0], sync)
	if err != nil {
		return fmt.Errorf("apply a batch of %d writes: %w", len(jobs), err)
	}
	clear(a.writes)
	a.writes = a.writes[:0]
	d.queued.Add(-int64(bytes))
	d.written.add(bytes)
	d.headroom.wrote(b.began, len(jobs), bytes)
	if sync {
		b.pending, b.cost, b.after, b.reported = pending, a.cost, a.latest, make(chan struct{})
		a.cost, a.latest = 0, b.reported
	}
	return nil
}

// store passes the writes of a batch to the storage. If the first job truncates entries that may be committed
// (replication.Write.InDoubt), store adds writes that save a copy of them.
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

// mark records in b that the batch has the given replica's writes up to seq.
func (a *applier) mark(b *batch, owner *replica, seq uint64) {
	list := &b.synced[owner.shard.index]
	if owner.disk.batch != a.batches {
		owner.disk = diskMark{batch: a.batches, index: len(*list)}
		*list = append(*list, synced{owner: owner})
		b.replicas++
	}
	(*list)[owner.disk.index].seq = seq
}

// sync waits until b is durable, and tells the shards. After a sync has failed, it reports no later batch.
func (d *disk) sync(b *batch) {
	select {
	case <-b.after:
	case <-d.failed:
		return
	}
	d.health.syncing.begin(b.began)
	if err := b.pending.Wait(); err != nil {
		d.stop(fmt.Errorf("sync a batch: %w", err))
		close(d.failed)
		return
	}
	d.budget.spent.Add(b.cost)
	now := d.clock.Now()
	d.pressure.observe(b.began, now)
	d.health.synced(b.began, now)
	d.onSync(now.Sub(b.began), b.replicas <= 2 && b.cost <= smallBytes)
	d.report(b)
}

// report tells the shards that b is durable. This goroutine may then run a shard's round itself (see shard.attend). It
// closes b.reported before that, so that the round does not delay the next batch.
func (d *disk) report(b *batch) {
	unattended := make([]*shard, 0, 8)
	for i, s := range d.shards {
		if s.inbox.putSynced(b.synced[i]) {
			unattended = append(unattended, s)
		}
	}
	close(b.reported)
	for _, s := range unattended {
		s.attend(b.replicas, int(b.cost))
	}
}

func (b *batch) reset() {
	b.pending, b.replicas = nil, 0
	for i := range b.synced {
		clear(b.synced[i])
		b.synced[i] = b.synced[i][:0]
	}
}
