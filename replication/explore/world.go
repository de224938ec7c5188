package explore

import (
	"encoding/binary"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

// world is one state of the whole system. The explorer stores each distinct part once, in a table, and a world lists
// the indexes of its parts:
//
//	node …  claim …  record  spent …  message …
//
// The word of a claim is its index plus 1, or 0 before the claim begins. The words of spent count the faults so far,
// with one byte for each kind. The messages under way are in ascending order.
type world []uint32

// explorer holds a scope, and all parts of its worlds found so far.
type explorer struct {
	scope   Scope
	members []replication.NodeID
	configs []replication.Configuration

	claimAt, recordAt, spentAt, netAt int   // where these begin in a world
	twin                              []int // for each claim: the claim that must begin before it, or -1

	renumbers bool // see countersKnown

	nodes    table[nodePart]
	claims   table[claimPart]
	records  table[record]
	messages table[parcel]
	mail     []int         // number of messages for each node and claim
	begun    []memo        // for the first Tick of each claim
	worked   atomic.Uint64 // number of computed effects
}

const spentWords = (int(faults) + 3) / 4

func newExplorer(s Scope) (*explorer, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	x := &explorer{scope: s, mail: make([]int, s.Replicas+len(s.Claims)), begun: make([]memo, len(s.Claims))}
	x.renumbers = countersKnown()
	for i := range s.Replicas {
		x.members = append(x.members, replication.NodeID(i+1))
	}
	x.configs = s.Configs
	if x.configs == nil {
		x.configs = []replication.Configuration{{Number: 1, Members: x.members}}
	}
	x.claimAt = s.Replicas
	x.recordAt = x.claimAt + len(s.Claims)
	x.spentAt = x.recordAt + 1
	x.netAt = x.spentAt + spentWords
	for i := range s.Claims {
		before := -1
		for j := range i {
			if s.Rivals != Alive || reflect.DeepEqual(s.Claims[i], s.Claims[j]) {
				before = j
			}
		}
		x.twin = append(x.twin, before)
	}
	return x, nil
}

// first returns the initial world, in which no action has happened yet.
func (x *explorer) first() world {
	w := make(world, x.netAt)
	for i := range x.members {
		w[i] = x.putNode(x.newNode(i))
	}
	w[x.recordAt] = x.putRecord(record{})
	return w
}

func (x *explorer) putRecord(r record) uint32 {
	return x.records.put(digestOf(r), func() *record { return &r })
}

// claimOf is the state of claim i, or nil before it begins.
func (x *explorer) claimOf(w world, i int) *claimPart {
	if id := w[x.claimAt+i]; id > 0 {
		return x.claims.get(id - 1)
	}
	return nil
}

func (x *explorer) net(w world) []uint32 { return w[x.netAt:] }

// spent returns how often fault t has happened in world w.
func (x *explorer) spent(w world, t fault) int {
	return int(w[x.spentAt+int(t)/4] >> (8 * (t % 4)) & 0xff)
}

// free reports whether t may happen without a limit.
func (x *explorer) free(t fault) bool { return x.scope.of(t) == Free }

// may reports whether t may happen once more.
func (x *explorer) may(w world, t fault) bool {
	return x.free(t) || x.spent(w, t) < x.scope.of(t)
}

// spend records that fault t has happened once more.
func (x *explorer) spend(w world, t fault) {
	if !x.free(t) {
		w[x.spentAt+int(t)/4] += 1 << (8 * (t % 4))
	}
}

// nodeTime and claimTime are the times that the clocks show at a tick.
func (x *explorer) nodeTime(tick uint32) replication.Time {
	return begins + replication.Time(tick)*replication.Time(x.scope.Clock.Tick)
}

func (x *explorer) claimTime(tick uint32) replication.Time {
	elapsed := replication.Time(tick) * replication.Time(x.scope.Clock.Tick)
	if p := x.scope.Clock.Percent; p != 0 {
		elapsed = elapsed * replication.Time(p) / 100
	}
	return begins + elapsed
}

// fingerprint is a 64-bit hash of a world without its messages. With a hundred million worlds,
// the probability that two have the same fingerprint is 0.03 %.
func (x *explorer) fingerprint(w world, scratch []byte) (uint64, []byte) {
	scratch = scratch[:0]
	for _, v := range w[:x.netAt] {
		scratch = binary.LittleEndian.AppendUint32(scratch, v)
	}
	return xxhash.Sum64(scratch), scratch
}

// within reports whether everything that can happen in w can also happen in v. The world w must be a successor of v.
// The two may then differ only in that w has fewer messages under way, and has spent more faults.
func (x *explorer) within(w, v world) bool {
	if !slices.Equal(w[:x.spentAt], v[:x.spentAt]) {
		return false
	}
	rest := x.net(v)
	for _, id := range x.net(w) {
		i, found := slices.BinarySearch(rest, id)
		if !found {
			return false
		}
		rest = rest[i+1:]
	}
	return true
}
