package explore

import (
	"encoding/binary"
	"sync"
)

// visited stores the worlds found so far: for each world, a fingerprint that leaves out the messages, and the messages
// in full. A world counts as visited if an earlier one differs from it only by having more messages under way.
// Messages may be lost, so everything that can happen in the new world could also happen in the earlier one.
type visited struct {
	shards [64]shard
}

type shard struct {
	mu    sync.Mutex
	slots []slot
	used  int
	nets  []byte // linked by their offsets, which begin at 1
}

// slot points to the newest net that was found with a fingerprint. A net is the set of messages under way in a world.
type slot struct {
	print uint64
	net   uint32
}

// The encoding of a net in shard.nets:
//
//	0             4       5
//	| next offset | depth | count of messages, each as its distance from the one before: uvarints |
const netHeader = 5

func (v *visited) shard(print uint64) *shard { return &v.shards[print>>58] }

// add adds a world. It reports whether the world must be visited.
func (v *visited) add(print uint64, net []uint32, depth uint8) bool {
	s := v.shard(print)
	s.mu.Lock()
	defer s.mu.Unlock()
	if 4*s.used >= 3*len(s.slots) {
		s.grow()
	}
	at := s.find(print)
	for n := at.net; n != 0; n = s.next(n) {
		if covers(s.nets[n+netHeader:], net) {
			return false
		}
	}
	if at.net == 0 {
		s.used++
	}
	if len(s.nets) == 0 {
		s.nets = append(s.nets, 0)
	}
	head := uint32(len(s.nets))
	s.nets = binary.LittleEndian.AppendUint32(s.nets, at.net)
	s.nets = append(s.nets, depth)
	s.nets = binary.AppendUvarint(s.nets, uint64(len(net)))
	var last uint32
	for _, id := range net {
		s.nets = binary.AppendUvarint(s.nets, uint64(id-last))
		last = id
	}
	*at = slot{print, head}
	return true
}

// superseded reports whether the set has another world that equals the given one, except that it has additional
// messages under way. That world must be at the same depth or a smaller one. The given world then need not be followed.
func (v *visited) superseded(print uint64, net []uint32, depth uint8) bool {
	s := v.shard(print)
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := s.find(print).net; n != 0; n = s.next(n) {
		count, _ := binary.Uvarint(s.nets[n+netHeader:])
		if s.nets[n+4] <= depth && int(count) > len(net) && covers(s.nets[n+netHeader:], net) {
			return true
		}
	}
	return false
}

func (s *shard) next(n uint32) uint32 { return binary.LittleEndian.Uint32(s.nets[n:]) }

// covers reports whether the packed net contains every message of net.
func covers(packed []byte, net []uint32) bool {
	count, at := binary.Uvarint(packed)
	if int(count) < len(net) {
		return false
	}
	var id uint32
	left := int(count)
	for i, want := range net {
		for id < want || i == 0 && left == int(count) {
			if left == 0 {
				return false
			}
			step, n := binary.Uvarint(packed[at:])
			at += n
			id += uint32(step)
			left--
		}
		if id != want || left < len(net)-i-1 {
			return false
		}
	}
	return true
}

// find returns the slot that holds a fingerprint, or the free slot where that fingerprint belongs.
func (s *shard) find(print uint64) *slot {
	mask := uint64(len(s.slots) - 1)
	for i := print & mask; ; i = (i + 1) & mask {
		if at := &s.slots[i]; at.net == 0 || at.print == print {
			return at
		}
	}
}

func (s *shard) grow() {
	old := s.slots
	s.slots = make([]slot, max(256, 2*len(old)))
	for _, x := range old {
		if x.net != 0 {
			*s.find(x.print) = x
		}
	}
}

// bytes is the memory of the set.
func (v *visited) bytes() (n int) {
	for i := range v.shards {
		s := &v.shards[i]
		s.mu.Lock()
		n += 16*len(s.slots) + cap(s.nets)
		s.mu.Unlock()
	}
	return n
}
