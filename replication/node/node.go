package node

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// Node runs all replicas and writers of one node. It turns the pure state machines of package replication into a
// running service, by giving them a clock, a disk and a network.
//
// For example, Host starts a replica, and Claim starts a writer and returns its handle. The transport passes incoming
// messages to Deliver, and readers follow a replica through Progress.
//
// One goroutine for each stream would be simpler. But a node may have a hundred thousand streams, and their appends
// have to share network frames and disk syncs. So a few shards step all machines, and a single disk combines their
// writes into batches.
//
// Any goroutine may call a Node.
type Node struct {
	config  Config
	shards  []*shard
	disk    *disk
	readers readers
	window  window
	work    workLog
	kept    atomic.Int64 // committed entries that writers keep for replicas that are behind, in bytes

	asideMu      sync.Mutex // held to change a list in shard.aside, since the disk may add a copy at any time
	reserveUsers sync.Map   // a set of stream ids: see UseReserve

	stopping chan struct{} // closed when the node stops, by Close or by a failure
	stopOnce sync.Once
	cause    error // why it stopped; set before stopping is closed
	failed   bool

	owners  sync.WaitGroup // the goroutines of the shards
	workers sync.WaitGroup // the goroutines of disk and readers, and the one that calls OnFatal
	closing sync.Once
}

// Open restores every replica that storage holds, and runs them.
func Open(c Config) (*Node, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	space := c.Storage.CheckSpace()
	c.Limits.fitReserve(space.Reserve)
	n := &Node{config: c, stopping: make(chan struct{}), window: window{limit: int64(c.Limits.WindowBytes)}}
	n.window.congested = func() bool { return n.WritePressure() > 0 }
	n.disk = newDisk(&n.config, space, n.fail)
	n.readers = readers{storage: c.Storage, clock: c.Clock, pressure: &n.disk.pressure, headroom: &n.disk.headroom, jobs: newQueue[readJob](), background: newQueue[readJob](),
		rate: c.RepairRate, stopping: n.stopping, fail: n.fail}
	for i := range c.Shards {
		n.shards = append(n.shards, newShard(n, i))
	}
	n.work.repaired.begin(c.Clock.Now())
	n.disk.shards = n.shards
	if err := n.restore(); err != nil {
		return nil, err
	}
	for _, s := range n.shards {
		s.inbox.putCall(s.updateRoom)
	}
	n.start()
	return n, nil
}

// WritePressure is how long background work should pause now, because writes wait for the
// processors or the disk of this node. It is 0 while they do not.
func (n *Node) WritePressure() time.Duration { return n.disk.pressure.pause(n.config.Clock.Now()) }

// Headroom returns how long background work should pause after processing the given number of bytes, to leave
// processor time for appends.
func (n *Node) Headroom(bytes int) time.Duration {
	return n.disk.headroom.pause(n.config.Clock.Now(), bytes)
}

// start starts every goroutine of the node.
func (n *Node) start() {
	for _, s := range n.shards {
		n.owners.Go(s.run)
	}
	for range n.config.Limits.Batches {
		n.workers.Go(n.disk.run)
	}
	n.workers.Go(n.watchSpace)
	if n.config.Links != nil {
		n.workers.Go(n.watchLinks)
	}
	for range n.config.Limits.Readers {
		n.workers.Go(n.readers.run)
	}
	n.workers.Go(n.readers.runBackground)
	n.workers.Go(n.reportFailure)
}

// Close stops all goroutines and waits for them. Callers that wait for an append get NotApplied
// if no machine has seen it, else Unknown. The storage stays open.
func (n *Node) Close() error {
	n.stop(fmt.Errorf("node %v: %w", n.config.Self, ErrClosed), false)
	n.closing.Do(func() {
		n.owners.Wait()
		// Only owners fill these queues.
		n.disk.jobs.close()
		n.readers.close()
		n.workers.Wait()
	})
	if n.failed {
		return n.cause
	}
	return nil
}

// fail stops the node, because its data can't be made durable or can't be trusted.
func (n *Node) fail(err error) {
	n.stop(fmt.Errorf("node %v failed: %w: %w", n.config.Self, err, ErrClosed), true)
}

// stop starts the end of the node. Only the first call has an effect.
func (n *Node) stop(cause error, failed bool) {
	n.stopOnce.Do(func() {
		n.cause, n.failed = cause, failed
		close(n.stopping)
	})
}

// stops reports whether the end of the node has begun.
func (n *Node) stops() bool {
	select {
	case <-n.stopping:
		return true
	default:
		return false
	}
}

// reportFailure logs a failure and calls OnFatal.
func (n *Node) reportFailure() {
	<-n.stopping
	if n.failed {
		n.config.Logger.Error("node stopped", "node", n.config.Self, "err", n.cause)
		n.config.OnFatal(n.cause)
	}
}

// stopCause returns why the node has stopped. It blocks until the node stops, so call it only after a sign that the
// node is stopping.
func (n *Node) stopCause() error {
	<-n.stopping
	return n.cause
}

// shardOf is the shard that owns a stream's machines. Stream ids are given out in sequence. The
// multiplication spreads them over the shards, even if the busy ones follow a pattern.
func (n *Node) shardOf(stream replication.StreamID) *shard {
	const golden = 0x9e3779b97f4a7c15
	return n.shards[uint64(stream)*golden>>32%uint64(len(n.shards))]
}

// Deliver takes envelopes that arrived from other nodes. It never blocks: if a shard's inbox is full, the message is
// dropped. The caller may reuse the slice, but must not change the messages in it. For a single small message, Deliver
// may step the shard's machines itself (see shard.attend), and so may call the Transport before it returns.
func (n *Node) Deliver(envelopes []replication.Envelope) {
	unattended, bytes := make([]*shard, 0, maxShards), 0
	for i := range envelopes {
		if e := &envelopes[i]; e.To == n.config.Self && isForMachine(e.Msg) {
			if s := n.shardOf(e.Stream); s.inbox.putMessage(e) {
				unattended, bytes = append(unattended, s), entryBytes(e.Msg)
			}
		}
	}
	// Wake the shards only now. A shard that was woken for the first message would begin with only a part of the
	// frame, and so would sync twice.
	for _, s := range unattended {
		s.attend(len(envelopes), bytes)
	}
}

func isForMachine(m replication.Message) bool {
	switch m.(type) {
	case nil, replication.AskEnd, replication.End:
		return false
	}
	return true
}

// Progress says how much of a stream's log the replica on this node holds; false if there is no
// replica.
func (n *Node) Progress(stream replication.StreamID) (*Progress, bool) {
	p, ok := n.shardOf(stream).progress.Load(stream)
	if !ok {
		return nil, false
	}
	return p.(*Progress), true
}

// Stored lists the streams that have a replica on this node, damaged or not, or a copy that is set aside.
func (n *Node) Stored() (ids []replication.StreamID) {
	list := func(id, _ any) bool {
		ids = append(ids, id.(replication.StreamID))
		return true
	}
	for _, s := range n.shards {
		s.progress.Range(list)
		s.quarantine.Range(list)
		s.aside.Range(list)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Held is the memory that a node uses for its writers' entries, in bytes.
type Held struct {
	InFlight int64 // InFlight is at most Limits.WindowBytes plus one group, not counting stuck writers: see window
	Kept     int64 // at most Limits.KeepBytes, or twice that with many shards
}

// Held returns the memory in use by the node's writers.
func (n *Node) Held() Held { return Held{InFlight: n.window.inUse(), Kept: n.kept.Load()} }
