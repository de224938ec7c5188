package node

import "sync"

// diskQueue hands the jobs of the disk out in order, to one goroutine at a time.
type diskQueue struct {
	batchBytes int // size of a batch, in bytes of entries

	mu     sync.Mutex // guards the rest
	ready  sync.Cond
	jobs   []diskJob
	taken  bool // a goroutine has the turn
	closed bool
}

func newDiskQueue(batchBytes int) *diskQueue {
	q := &diskQueue{batchBytes: batchBytes}
	q.ready.L = &q.mu
	return q
}

// put adds jobs. It keeps the jobs, not the slice. After close it drops them.
func (q *diskQueue) put(jobs []diskJob) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.jobs = append(q.jobs, jobs...)
		q.offerLocked()
	}
}

// take waits for the caller's turn, which lasts until the caller calls release. It returns either one job that drops a
// replica, or the writes of one batch. It reuses the memory of the parameter spare. It returns nothing when the queue
// is closed and empty.
func (q *diskQueue) take(spare []diskJob) (jobs []diskJob, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.taken || len(q.jobs) == 0 {
		if q.closed && len(q.jobs) == 0 {
			return nil, 0
		}
		q.ready.Wait()
	}
	n, bytes := batchOf(q.jobs, q.batchBytes)
	q.taken = true
	if n == len(q.jobs) {
		jobs, q.jobs = q.jobs, spare[:0]
		return jobs, bytes
	}
	// The caller gets a copy. A part of the queue's array would keep the later jobs in memory after the queue has outgrown it.
	jobs = append(spare[:0], q.jobs[:n]...)
	clear(q.jobs[:n])
	q.jobs = q.jobs[n:]
	return jobs, bytes
}

// release ends the turn.
func (q *diskQueue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken = false
	q.offerLocked()
}

// close refuses new jobs. Those in the queue can still be taken.
func (q *diskQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.offerLocked()
}

// abandon closes the queue, and drops its jobs.
func (q *diskQueue) abandon() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed, q.jobs = true, nil
	q.offerLocked()
}

func (q *diskQueue) offerLocked() {
	switch {
	case q.closed:
		q.ready.Broadcast()
	case !q.taken && len(q.jobs) > 0:
		q.ready.Signal()
	}
}

// batchOf returns how many of the first jobs form the next batch, and the size of their entries. A batch ends once its
// size reaches the limit. It also ends before a write with InDoubt set. The entries that such a write cuts off are read
// from the storage and copied (tail.go), so all earlier writes must have been applied. A drop is a batch by itself. A
// write above the limit shares its batch with no other entries, as Space.Journal assumes.
func batchOf(jobs []diskJob, limit int) (n, bytes int) {
	if jobs[0].drop != nil {
		return 1, 0
	}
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
