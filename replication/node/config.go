package node

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/walle-log/walle/replication"
)

// Config holds the parts and settings of a node. Self, Storage, Transport, Clock and Random are
// required.
type Config struct {
	Self      replication.NodeID
	Storage   Storage
	Transport Transport
	Clock     Clock
	// Random may be called by any goroutine. No two of its results, on any nodes, may be close to each other.
	Random  func() uint64
	Shards  int // number of owner goroutines; 0: one for every four processors
	Limits  Limits
	Writers replication.Limits // of each writer's machine
	// RepairRate limits the bytes a second that the node reads for replicas that fetch missing entries; 0 is
	// no limit.
	RepairRate int
	// KeptTerms is how many terms of a stream's history must stay: see replication.KeepTerms.
	KeptTerms int
	// Nearness returns how near the other nodes are. It must not block. If the function or its result is nil, no node
	// is preferred.
	Nearness func() replication.Nearness
	// Pace returns how slow the nodes are. It is called for every round. If it is nil, the nodes are assumed to have
	// the usual speed.
	Pace func() replication.Pace
	// OnFatal is called once, in a goroutine of its own, when the storage has failed and the node acknowledges nothing
	// any more. It must not call Close, because Close waits for OnFatal to return.
	OnFatal func(error)
	// OnSync is called after each sync. Its arguments are the time that the batch took to become durable, and whether
	// the batch was so small that waking up for it cost more than the work. OnSync must not block.
	OnSync func(time.Duration, bool)
	// Load returns the share of the machine's processor time that is in use. It must not block. If it is nil, the
	// machine counts as idle.
	Load func() float64
	// Links returns a channel that is closed when a link to another node comes up or goes down. Nil if the transport
	// does not report that.
	Links  func() <-chan struct{}
	Logger *slog.Logger
}

// Limits bounds the node's queues. A zero field takes its default.
type Limits struct {
	// Messages and MessageBytes bound the messages that wait for the owner of one shard.
	// Further messages are dropped, like messages lost in the network.
	Messages     int // 8192
	MessageBytes int // 64 MiB; counts only entries
	// WindowBytes bounds the entries that all writers of the node have in flight, with their
	// overhead. Further appends are refused with ErrFull before they are queued. A single
	// writer gets half of it. Writers without a majority may hold more: see window.
	WindowBytes int // 16 MiB, or down to half of that with a small Space.Reserve
	// KeepBytes bounds the committed entries that all writers of the node keep for replicas that are behind. Above
	// the limit, entries are dropped, first by the writers that keep the most. A replica that still needed them
	// continues after a gap.
	KeepBytes int // 32 MiB
	// DiskBytes bounds the entries of all shards that wait to be applied. Above it, messages
	// that carry entries are dropped.
	DiskBytes int // 128 MiB, but at most a quarter of Space.Reserve
	// Batches is how many applied batches may wait for their sync. When that many are waiting, further writes collect
	// in the next batch.
	Batches int // 4
	// BatchBytes is the size of a batch in bytes of entries, unless a single write is larger.
	// So the writes that wait after a stall of the disk do not make one huge batch.
	BatchBytes int // 8 MiB, but at most a sixteenth of Space.Reserve
	// Readers is how many reads for machines run at a time. Further reads wait. Each machine has only a few reads
	// under way.
	Readers int // 4
}

const (
	processorsPerShard = 4
	maxShards          = 4
)

func (c *Config) complete() error {
	switch {
	case c.Self == 0:
		return errors.New("node: Self is not set")
	case c.Storage == nil || c.Transport == nil || c.Clock == nil || c.Random == nil:
		return errors.New("node: Storage, Transport, Clock and Random are required")
	case c.Shards < 0 || c.RepairRate < 0:
		return fmt.Errorf("node: %d shards, repair rate %d", c.Shards, c.RepairRate)
	}
	if c.Shards == 0 {
		// An owner uses about a fifth of the processor time that its streams need. Adding a second owner before the
		// first is busy would only make more and smaller batches, each with its own wake-ups.
		c.Shards = min(max(1, runtime.GOMAXPROCS(0)/processorsPerShard), maxShards)
	}
	if c.OnFatal == nil {
		c.OnFatal = func(error) {}
	}
	if c.Load == nil {
		c.Load = func() float64 { return 0 }
	}
	if c.OnSync == nil {
		c.OnSync = func(time.Duration, bool) {}
	}
	if c.Nearness == nil {
		c.Nearness = func() replication.Nearness { return nil }
	}
	if c.Pace == nil {
		c.Pace = func() replication.Pace { return 0 }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c.Limits.complete()
}

func (l *Limits) complete() error {
	for _, f := range []struct {
		name  string
		value *int
		std   int
	}{
		{"Messages", &l.Messages, 8192},
		{"MessageBytes", &l.MessageBytes, 64 << 20},
		{"WindowBytes", &l.WindowBytes, 16 << 20},
		{"KeepBytes", &l.KeepBytes, 32 << 20},
		{"DiskBytes", &l.DiskBytes, 128 << 20},
		{"Batches", &l.Batches, 4},
		{"BatchBytes", &l.BatchBytes, 8 << 20},
		{"Readers", &l.Readers, 4},
	} {
		if *f.value < 0 {
			return fmt.Errorf("node: limit %s is %d", f.name, *f.value)
		}
		if *f.value == 0 {
			*f.value = f.std
		}
	}
	return nil
}
