package segment

import (
	"math/rand/v2"
	"sync/atomic"
)

// Blocks keeps blocks that searches have read and checked. A Segment names the content of its file, chains included, so
// a kept block never becomes wrong. Each block has one slot, and displaces the block in it. Any goroutine may use it.
type Blocks []atomic.Pointer[keptBlock]

type keptBlock struct {
	segment Segment
	number  int
	content *block
}

// NewBlocks returns a cache of at most so many bytes.
func NewBlocks(bytes int) Blocks { return make(Blocks, bytes/blockBytes) }

// Search is like Open, but opens the file only for a block that is not kept. Close returns any error.
func (c Blocks) Search(dir Dir, s Segment) *Reader { return newReader(dir, s, c) }

// slot lays the segments of a stream out side by side, so that the blocks of an index that fits seldom displace each other.
// The newest segments are too small for that: several of them would share one slot, and every look-up reads them all.
func (c Blocks) slot(s *Segment, number int) *atomic.Pointer[keptBlock] {
	const (
		scatter        = 0x9e3779b1
		entriesPerSlot = blockRecords - 8 // leaves room for the upper levels
		small          = 16 * blockRecords
	)
	start := uint64(s.Stream)*scatter + uint64(s.Index) + uint64(s.After.ID)/entriesPerSlot
	if s.Len() < small {
		start += uint64(s.After.ID) * scatter >> 16
	}
	return &c[(start+uint64(number))%uint64(len(c))]
}

// get returns nil if the block is not kept.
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
// garbage, so a block takes an occupied slot only now and then.
func (c Blocks) add(s *Segment, number int, b *block) {
	const oneIn = 8
	if len(c) == 0 {
		return
	}
	if slot := c.slot(s, number); slot.Load() == nil || rand.IntN(oneIn) == 0 {
		slot.Store(&keptBlock{*s, number, new(*b)})
	}
}
