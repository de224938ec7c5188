// Package budget divides a node's memory limit among its parts.
//
//	| Go's heap: 3/4                                            | Pebble: 5/32  | code, threads, |
//	| queries stop growing at 1/2 | large messages, and garbage | outside of Go | the SQL parser |
//
// Caches and entries in flight are on the heap, so queries get what they leave. Like Pebble's memory they have their
// full size from a limit of 2 GiB on, and shrink in proportion below that. Only the caches of blocks and packs grow further.
package budget

import "cmp"

const (
	// Least is the lowest limit within which a node stays with the largest entries.
	Least = 512 << 20
	// ample is the limit from which all caches and queues have their full size.
	ample = 2 << 30
	// largestMessage has room for the largest group, with the headers of its entries.
	largestMessage = 24 << 20
)

// Config is what a budget is made from. Sizes are in bytes.
type Config struct {
	Limit   int64 // of the process: see MachineLimit
	GoLimit int64 // GOMEMLIMIT; 0 if the operator has not set it
	Queries int64 // --query-memory; 0 for the default
	Nodes   int   // that run in the process; 0 is 1
}

// Shares are the limits of a node's parts, in bytes.
type Shares struct {
	Limit    int64 // of the process
	Heap     int64 // near which the garbage collector works harder
	Queries  int64 // the size of the heap at which queries keep no more
	Messages int64 // large messages and rows of clients, in transit

	MemTable   int // each of Pebble's four
	BlockCache int

	InFlight  int // appends without an answer
	Kept      int // entries for replicas that are behind
	Inbox     int // entries that have arrived
	DiskQueue int // entries that wait for the disk
	PeerLog   int // appends that wait for one peer
	PeerBulk  int // back-fill that waits for one peer

	Statements int // the cache of parsed texts
	Versions   int // the sequencers' cache
	Deciding   int // the keys of the large appends that the sequencers decide at the same time
	KeyBlocks  int // the cache of the index of keys; the values of its newest entries get half as much again
	Packs      int // the cache of look-ups
	Archiving  int // objects that are being written
}

// Divide returns the shares of one node.
func Divide(c Config) Shares {
	own := max(Least/2, min(ample, c.Limit/int64(max(1, c.Nodes))))
	share := func(fullMiB int64) int { return int(fullMiB << 20 * own / ample) }
	queries := cmp.Or(c.Queries, min(c.Limit, cmp.Or(c.GoLimit, c.Limit))/2)
	messages := queries / 2
	if c.Queries == 0 && c.Limit < 2*Least { // the copies that a large entry needs further on do not shrink
		messages /= 2
	}
	return Shares{
		Limit: c.Limit, Heap: cmp.Or(c.GoLimit, heapFor(queries, c.Limit)), Queries: queries, Messages: messages,
		MemTable: share(64), BlockCache: share(64) + int(c.spareForBlocks()),
		InFlight: min(16<<20, share(32)), Kept: share(32), Inbox: max(largestMessage, share(64)), DiskQueue: share(128),
		PeerLog: max(largestMessage, share(48)), PeerBulk: share(32),
		Statements: share(64), Versions: share(32), KeyBlocks: share(16), Archiving: share(64),
		Packs: share(16) + int(c.spareForBlocks()/2), Deciding: int(queries / 8),
	}
}

// spareForBlocks is what the block cache gets of a large machine, since scans are faster if they need not decompress.
// An operator who has sized the heap may have other plans for the rest.
func (c Config) spareForBlocks() int64 {
	if c.Queries != 0 || c.GoLimit != 0 {
		return 0
	}
	return max(0, min((c.Limit/int64(max(1, c.Nodes))-ample)/32, ample))
}

// heapFor adds half of the memory for queries, for large messages and rows. If that is little, the rest of the node
// gets an extra, as far as the limit allows.
func heapFor(queries, limit int64) int64 {
	const extra, enough = 256 << 20, 1 << 30
	heap := queries + queries/2
	return max(heap, min(heap+extra, enough, max(limit, Least)/4*3))
}

// CachedScan is how much one scan may put into the block cache: nearly all that it holds while two memtables are in use.
func (s Shares) CachedScan() int { return (s.BlockCache + 2*s.MemTable) / 8 * 7 }

// Overdrawn reports whether the operator's settings give the heap more than Pebble leaves of the limit.
func (s Shares) Overdrawn() bool {
	return max(s.Heap, s.Queries)+int64(4*s.MemTable+s.BlockCache) > s.Limit
}
