package segment

import (
	"math/rand/v2"
	"sync/atomic"
)

// Blocks is a cache of blocks that searches have read and checked. A Segment identifies the content of its file,
// because it includes the chains, so a cached block never becomes stale. The cache is direct-mapped: each block can
// go into only one slot, and displaces the block in that slot. It is safe for concurrent use.
type Blocks []atomic.Pointer[keptBlock]

type keptBlock struct {
	segment Segment
	number  int
	content *block
}

// NewBlocks returns a cache that holds at most the given number of bytes.
func NewBlocks(bytes int) Blocks { return make(Blocks, bytes/blockBytes) }

// Search is like Open, but opens the file only when it needs a block that is not cached. The Reader's Close returns
// any error.
func (c Blocks) Search(dir Dir, s Segment) *Reader { return newReader(dir, s, c) }

// slot returns the slot for a block. The segments of an index get adjacent slots, so that the blocks of an index that
// fits into the cache seldom displace each other. Small segments are scattered instead: several of them would
// otherwise share one slot, and every look-up reads them all.
func (c Blocks) slot(s *Segment, number int) *atomic.Pointer[keptBlock] {
	const (
		scatter        = 0x9e3779b1
		entriesPerSlot = blockRecords - 8 // leaves room for the upper levels
		small          = 16 * blockRecords
		sortedFactor   = 6 // a sorted list multiplies the size of a file by at most this factor
	)
	start := uint64(s.After.ID) / entriesPerSlot
	if s.IsSorted() {
		start *= sortedFactor
	}
	start += uint64(s.Stream)*scatter + uint64(s.Index)
	if s.Len() < small {
		start += uint64(s.After.ID) * scatter >> 16
	}
	return &c[(start+uint64(number))%uint64(len(c))]
}

// get returns a block, or nil if it is not cached.
func (c Blocks) get(s *Segment, number int) *block {
	if len(c) == 0 {
		return nil
	}
	if kept := c.slot(s, number).Load(); kept != nil && kept.number == number && kept.segment == *s {
		return kept.content
	}
	return nil
}

// add keeps a copy of a block. If the blocks in use do not fit into the cache, copying each one would only make
// garbage, so a block takes an occupied slot only with a probability of 1 in 8.
func (c Blocks) add(s *Segment, number int, b *block) {
	const oneIn = 8
	if len(c) == 0 {
		return
	}
	if slot := c.slot(s, number); slot.Load() == nil || rand.IntN(oneIn) == 0 {
		slot.Store(&keptBlock{*s, number, new(*b)})
	}
}
