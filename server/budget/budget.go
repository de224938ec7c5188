// Package budget divides a node's memory limit among its parts.
//
//	| Go's heap: 3/4                                            | Pebble: 5/32  | code, threads, |
//	| queries stop growing at 1/2 | large messages, and garbage | outside of Go | the SQL parser |
//
// Caches and entries in flight are on the heap, so queries get only the rest of their half. The caches, the queues and
// Pebble's memory reach their full size at a limit of 2 GiB, and shrink in proportion below that. Above 2 GiB, only
// the block cache and the pack cache grow.
//
// To test it: go test ./server/budget
package budget

import "cmp"

const (
	// Least is the lowest memory limit that a node can keep to, even with entries of the maximum size.
	Least = 512 << 20
	// ample is the memory limit at which all caches and queues reach their full size.
	ample = 2 << 30
	// largestMessage has room for the largest group, with the headers of its entries.
	largestMessage = 24 << 20
)

// Config holds the inputs of Divide. Sizes are in bytes.
type Config struct {
	Limit   int64 // the memory limit of the process: see MachineLimit
	GoLimit int64 // GOMEMLIMIT; 0 if the operator has not set it
	Queries int64 // --query-memory; 0 for the default
	Nodes   int   // number of nodes that run in the process; 0 means 1
}

// Shares are the limits of a node's parts, in bytes.
type Shares struct {
	Limit    int64 // the memory limit of the process
	Heap     int64 // Go's memory limit, near which the garbage collector works harder
	Queries  int64 // the heap size above which queries may not keep more data
	Messages int64 // large messages and rows of clients, in transit

	MemTable   int // the size of each of Pebble's four memtables
	BlockCache int

	InFlight  int // appends that have not been answered yet
	Kept      int // entries for replicas that are behind
	Inbox     int // entries that have arrived
	DiskQueue int // entries that wait for the disk
	PeerLog   int // appends that wait for one peer
	PeerBulk  int // back-fill that waits for one peer

	Statements int // the cache of parsed texts
	Versions   int // the sequencers' cache
	Deciding   int // the keys of the large appends that the sequencers decide at the same time
	KeyBlocks  int // the block cache of the key index; the values of the index's newest entries get another 50 %
	Packs      int // the cache of look-ups
	Archiving  int // objects that are being written
}

// Divide returns the shares of one node.
func Divide(c Config) Shares {
	own := max(Least/2, min(ample, c.Limit/int64(max(1, c.Nodes))))
	share := func(fullMiB int64) int { return int(fullMiB << 20 * own / ample) }
	queries := cmp.Or(c.Queries, min(c.Limit, cmp.Or(c.GoLimit, c.Limit))/2)
	messages := queries / 2
	// Under a small limit, messages get a smaller share. A large entry is copied again after its message has arrived,
	// and those copies need the same memory under any limit.
	if c.Queries == 0 && c.Limit < 2*Least {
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

// spareForBlocks returns the extra memory for the block cache on a large machine. Scans are faster if they need not
// decompress blocks. There is no extra memory if the operator has sized the heap, because the operator may have other
// plans for the rest.
func (c Config) spareForBlocks() int64 {
	if c.Queries != 0 || c.GoLimit != 0 {
		return 0
	}
	return max(0, min((c.Limit/int64(max(1, c.Nodes))-ample)/32, ample))
}

// heapFor returns the heap limit: the memory for queries, plus half as much for large messages and rows. If that sum
// is small, heapFor adds up to 256 MiB for the rest of the node, as far as the memory limit allows.
func heapFor(queries, limit int64) int64 {
	const extra, enough = 256 << 20, 1 << 30
	heap := queries + queries/2
	return max(heap, min(heap+extra, enough, max(limit, Least)/4*3))
}

// CachedScan returns how many bytes one scan may put into the block cache. That is 7/8 of what the cache can hold
// while two of the four memtables are in use.
func (s Shares) CachedScan() int { return (s.BlockCache + 2*s.MemTable) / 8 * 7 }

// Overdrawn reports whether the operator's settings let the heap and Pebble together exceed the memory limit.
func (s Shares) Overdrawn() bool {
	return max(s.Heap, s.Queries)+int64(4*s.MemTable+s.BlockCache) > s.Limit
}
