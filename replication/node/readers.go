package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/replication"
)

// readers does the reads that machines ask for, so that no owner waits for the disk. Each
// machine has only a few reads under way, which bounds the queue. No read is refused, because a
// machine takes a failed read for damage.
//
// So a machine is told only about real damage. Other failures, such as a device that does not answer or a lack of
// file descriptors, say nothing about the stored data, and the read is retried. If no try succeeds, the disk does not
// work, and the node stops.
//
// Reads for other nodes that fetch missing entries are background work. They run one at a time,
// with a pause after each if the node is busy (see pressure), or if they exceed their rate.
type readers struct {
	storage    Storage
	clock      Clock
	pressure   *pressure
	headroom   *headroom
	jobs       *queue[readJob]
	background *queue[readJob]  // reads that may be delayed
	rate       int              // limits those reads, in bytes a second; 0 is no limit
	nextAt     replication.Time // when the rate allows the next of those reads
	stopping   <-chan struct{}
	fail       func(error) // stops the node
}

// rateCredit is how much lost time background reads may make up for, by exceeding their rate.
const rateCredit = 50 * time.Millisecond

// readPauses holds the length of the pause before each retry of a failed read.
var readPauses = [...]time.Duration{10 * time.Millisecond, 100 * time.Millisecond, time.Second}

type readJob struct {
	owner *replica
	read  replication.Read
}

// put queues jobs.
func (r *readers) put(jobs []readJob) {
	for i, j := range jobs {
		if j.read.Until == 0 {
			r.jobs.put(jobs[i : i+1])
		} else {
			r.background.put(jobs[i : i+1])
		}
	}
}

func (r *readers) close() {
	r.jobs.close()
	r.background.close()
}

// run is one of the reader goroutines; it ends when the queue is closed and empty.
func (r *readers) run() {
	for {
		j, ok := r.jobs.takeOne()
		if !ok {
			return
		}
		done, err := r.read(j.read)
		if err != nil {
			r.fail(err)
			continue // the node stops, and no machine waits any more
		}
		j.owner.shard.inbox.putRead(readAnswer{owner: j.owner, done: done})
	}
}

// runBackground does the reads that may be delayed. If the asker has stopped waiting, it
// answers without reading.
func (r *readers) runBackground() {
	for {
		j, ok := r.background.takeOne()
		if !ok {
			return
		}
		done, err := replication.ReadDone{Ref: j.read.Ref}, error(nil)
		began := r.clock.Now()
		late := began > j.read.Until
		if !late {
			done, err = r.read(j.read)
		}
		if err != nil {
			r.fail(err)
			continue
		}
		j.owner.shard.inbox.putRead(readAnswer{owner: j.owner, done: done})
		if !late {
			now, bytes := r.clock.Now(), sizeOf(done.Entries)
			r.wait(max(r.pressure.pause(now), r.headroom.pause(now, bytes), r.ratePause(began, now, bytes)))
		}
	}
}

// ratePause charges a background read to the rate, and returns how long the next one has to wait. The time of the
// read itself counts, and so does a short delay before it, such as that of a late timer or of the asker's disk.
func (r *readers) ratePause(began, now replication.Time, bytes int) time.Duration {
	if r.rate == 0 {
		return 0
	}
	r.nextAt = max(r.nextAt, began.Add(-rateCredit)).Add(time.Duration(bytes) * time.Second / time.Duration(r.rate))
	return r.nextAt.Sub(now)
}

// wait waits for d; false if the node stops.
func (r *readers) wait(d time.Duration) bool {
	over := time.NewTimer(d)
	defer over.Stop()
	select {
	case <-over.C:
		return true
	case <-r.stopping:
		return false
	}
}

// read reads, and tries again several times after a failure.
func (r *readers) read(read replication.Read) (replication.ReadDone, error) {
	for tries := 0; ; tries++ {
		done := r.storage.Read(read)
		done.Ref = read.Ref
		if done.Err == nil || errors.Is(done.Err, ErrDamaged) {
			return done, nil
		}
		if tries == len(readPauses) {
			return done, fmt.Errorf("read entries up to %d of stream %d, tried %d times: %w", read.To, read.Stream, tries+1, done.Err)
		}
		if !r.wait(readPauses[tries]) {
			return done, done.Err
		}
	}
}
