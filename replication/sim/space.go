package sim

import (
	"math"
	"time"

	"github.com/walle-log/walle/replication"
)

// room is how much space a host's disk has for entries, in bytes. Small writes (a promise, a
// trim) always fit, because the disk has a reserve for them.
type room struct {
	high    int  // above it, the disk is nearly full
	cleared int  // when usage falls to it, the disk is not nearly full any more
	hard    int  // a write that would exceed it fails, and the node stops
	others  int  // used by other programs
	low     bool // as the replica was last told
	looking bool // a check is scheduled
	grown   int  // bytes of entries stored since the replica was told
	more    int  // how many more windows of entries writers may have sent since then
}

// noLimit is a disk that is never full.
var noLimit = room{high: math.MaxInt, cleared: math.MaxInt, hard: math.MaxInt}

// spaceLook is the longest time until a host notices that its disk is nearly full, or has room
// again.
const spaceLook = 20 * time.Millisecond

// newRoom chooses the size of a disk.
func (w *world) newRoom() room {
	if w.weights.capacity == 0 {
		return noLimit
	}
	size := w.weights.capacity/2 + w.rand.IntN(w.weights.capacity)
	r := room{high: size * 3 / 4, cleared: size / 2, hard: math.MaxInt}
	if w.weights.on&FaultOverflow != 0 {
		r.hard = size
	}
	return r
}

// used is the number of bytes in use.
func (h *host) used() int { return h.disk.visible.bytes + h.room.others }

// nearlyFull reports whether the disk counts as nearly full.
func (h *host) nearlyFull() bool {
	if h.room.low {
		return h.used() > h.room.cleared
	}
	return h.used() > h.room.high
}

// The method overflows reports whether wr does not fit on the disk.
func (h *host) overflows(wr *replication.Write) bool {
	size := entryBytes(wr.Entries)
	return size > 0 && h.used() > h.room.hard-size
}

func entryBytes(entries []replication.Entry) (n int) {
	for i := range entries {
		n += entries[i].Size()
	}
	return n
}

// watchSpace schedules a check of the free space, if its state has changed.
func (h *host) watchSpace() {
	if h.replica == nil || h.room.looking || h.nearlyFull() == h.room.low {
		return
	}
	h.room.looking = true
	h.world.schedule(between(h.world.rand, 0, spaceLook), event{kind: eventSpace, host: int32(h.index), life: h.life})
}

// lookAtSpace tells the replica if its disk has become nearly full, or has room again.
func (h *host) lookAtSpace() {
	h.room.looking = false
	if h.replica == nil {
		return
	}
	low := h.nearlyFull()
	if low == h.room.low {
		return
	}
	w := h.world
	h.room.low, h.room.grown, h.room.more = low, 0, 0
	if low {
		w.covered(pathLow)
		// While this disk had room, writers accepted new groups. If no majority has room now, those groups are sent
		// to the full replicas too.
		for _, other := range w.hosts {
			if other != h && other.room.low {
				other.room.more++
			}
		}
	} else {
		w.covered(pathRoomAgain)
	}
	if w.trace.on {
		w.tracef("the disk of %v holds %d bytes: nearly full %v", h.id, h.used(), low)
	}
	h.stepReplica(replication.Space{Low: low})
}

// The method grew checks that a nearly full disk takes only entries that were already on their way, and the uncommitted
// tails that new claims restore.
func (h *host) grew(wr *replication.Write) {
	w, r := h.world, &h.room
	if !r.low || h.isPiece(wr) { // a piece of a gap that was requested before
		return
	}
	if wr.Truncate {
		r.more++
	}
	r.grown += entryBytes(wr.Entries)
	if limit := (1 + r.more) * w.weights.reserve(); r.grown > limit {
		w.fail(CheckSpace, "%v stored %d bytes on a disk that is nearly full, more than %d: %d windows", h.id, r.grown, limit, 1+r.more)
	}
}

// reserve is how many bytes of entries one claim may still send to a full replica.
func (w *weights) reserve() int {
	if w.limits.Window == 0 {
		return 1 << 30
	}
	return 2*w.limits.Window + w.limits.Keep + 2*(w.limits.Peer+w.limits.Batch) + 4*w.groupMax*(w.payloadMax+64)
}

// diskReport is what a replica last told a session about its disk, and at which term.
type diskReport struct {
	term  replication.Term
	full  bool
	flush replication.EntryID
	at    instant // when flush last rose
}

// noteSpace records what a replica says about its disk.
func (s *session) noteSpace(from *host, m *replication.Appended) {
	if m.Full {
		s.world.covered(pathFull)
	}
	if s.alive() && m.Term == s.writer.Term() {
		t := diskReport{m.Term, m.Full, m.Flush, s.world.now}
		if was := s.reports[from.index]; was.term == t.term && was.flush >= t.flush {
			t.flush, t.at = was.flush, was.at
		}
		s.reports[from.index] = t
	}
}

// spareFor is how long after its last progress a replica counts as having room. It is shorter than the time after which
// a writer counts a replica as silent, even with the fastest clock.
const spareFor = instant(900 * time.Millisecond)

// checkSpared checks that a replica with a nearly full disk is sent only the tail that a claim must restore, as long as
// a majority has room and answers.
func (s *session) checkSpared(env *replication.Envelope, m *replication.Append) {
	w := s.world
	if w.mover != nil { // the writer's configuration may be any of the last ones
		return
	}
	others := w.holds(func(h *host) bool {
		t := s.reports[h.index]
		return !t.full && t.term == m.Term && w.now-t.at < spareFor
	})
	if t := s.reports[w.host(env.To).index]; others && t.full && t.term == m.Term && m.Entries[0].ID >= s.start {
		w.fail(CheckSpace, "%v is sent to a full disk, and the writer knows that it is full; its term starts at %d", *env, s.start)
	}
}

// checkNoSpace checks that a writer refuses a group for lack of space only if a replica has reported a full disk.
func (s *session) checkNoSpace(p int) {
	for _, t := range s.reports {
		if t.full {
			return
		}
	}
	s.world.fail(CheckSpace, "%v refuses proposal %d for lack of space, which no replica has reported", s.claim, p)
}

// fill lets other programs use the free space of a disk, or a part of it, for a while.
func (h *host) fill() {
	w := h.world
	if h.room.high == math.MaxInt {
		return
	}
	h.room.others = w.rand.IntN(h.room.high * 2)
	w.begin(outage{full: h}, w.outage())
	h.watchSpace()
}

// spaceHealing says in which way the disks that are full get room when the faults end.
type spaceHealing uint8

const (
	spaceAll  spaceHealing = iota // all have room
	spaceTrim                     // all are nearly full until their entries are trimmed
	spaceMost                     // a majority has room; the others get it after appends have succeeded
)

// healSpace chooses the way in which the disks that are full get room during healing, and sets that up.
func (w *world) healSpace() spaceHealing {
	how := spaceAll
	if w.weights.capacity > 0 {
		how = spaceHealing(w.rand.IntN(3))
	}
	spare := w.spare()
	for _, h := range w.hosts {
		looking, low := h.room.looking, h.room.low
		h.room = noLimit
		h.room.looking, h.room.low = looking, low
		switch {
		case !h.member:
		case how == spaceTrim && h.used() > 0:
			h.room.high, h.room.cleared = h.used()-1, h.used()/2
		case how == spaceMost && spare > 0:
			h.room.high, h.room.cleared = -1, -1
			spare--
		}
	}
	return how
}

// giveRoom gives room to all disks.
func (w *world) giveRoom() {
	for _, h := range w.hosts {
		h.room.high, h.room.cleared = math.MaxInt, math.MaxInt
		h.watchSpace()
	}
}
