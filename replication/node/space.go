package node

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/replication"
)

// Space says how much room the disk of a Storage has, in bytes.
type Space struct {
	Free, Total uint64
	Reserve     uint64 // the space kept free of entries; if 0, the free space is not watched
	Room        Room

	// The remaining fields are not sent to other nodes.
	Owed    uint64 // the part of Free that the flush of applied writes will take
	Lent    uint64 // the part of Free that the storage needs to write its deleted ballast file again
	Journal uint64 // how many bytes of a write fit into space that the journal already has
	// Cramped says that the storage cannot free the space of replaced data, because the disk has no room for the
	// compactions.
	Cramped bool
}

// isTight reports whether new members should pause copying their streams. That leaves half a reserve of space for
// appends.
func (s Space) isTight() bool { return s.Reserve > 0 && s.Free < s.Owed+s.Reserve+s.Reserve/2 }

// Room classifies the free space by what replicas may still do.
type Room uint8

const (
	// RoomEnough: replicas take everything.
	RoomEnough Room = iota
	// RoomLow means that less than the reserve is free. Replicas ask for no new entries. They still accept small
	// writes, and entries that are already in flight if these fit (spaceBudget).
	RoomLow
	// RoomNone means that most of the reserve is used. Now even the streams that may use the reserve treat the disk
	// as full: see Node.UseReserve.
	RoomNone
)

func (r Room) String() string {
	return [...]string{"enough", "low", "none"}[r]
}

// UseReserve lets this node's replica of a stream take entries until the free space has fallen to RoomNone. The
// permission lasts until the replica is deleted. It is meant for streams whose small entries allow space to be freed.
// The system stream always uses the reserve, because DROP STREAM is such an entry.
func (n *Node) UseReserve(stream replication.StreamID) {
	if _, known := n.reserveUsers.LoadOrStore(stream, true); known {
		return
	}
	s := n.shardOf(stream)
	s.inbox.putCall(func() {
		if r := s.replicas[stream]; r != nil {
			s.notifyReplica(r)
		}
	})
}

// lowFor reports whether the replica of a stream treats the disk as nearly full at the given level of room.
func (n *Node) lowFor(stream replication.StreamID, room Room) bool {
	if room != RoomLow {
		return room == RoomNone
	}
	return !n.usesReserve(stream)
}

func (n *Node) usesReserve(stream replication.StreamID) bool {
	_, uses := n.reserveUsers.Load(stream)
	return uses || stream == replication.SystemStream
}

// leastWindow is the smallest Limits.WindowBytes that a small reserve leads to.
const leastWindow = 8 << 20

// fitReserve limits the entries in flight to a part of the reserve. So they usually still fit when the disk turns out
// to be nearly full, and their appends get a definite answer.
func (l *Limits) fitReserve(reserve uint64) {
	if reserve > 0 {
		l.WindowBytes = min(l.WindowBytes, max(leastWindow, int(reserve/8)))
		l.DiskBytes = min(l.DiskBytes, int(reserve/4))
		l.BatchBytes = min(l.BatchBytes, int(reserve/16))
	}
}

const (
	// spaceEvery is how often the free space is checked while the node writes or has little room.
	spaceEvery = 100 * time.Millisecond
	// idleSpaceEvery is how often it is checked otherwise, since other programs write too.
	idleSpaceEvery = time.Second
)

// The type written counts the bytes written. After about one batch, the free space is checked.
type written struct {
	bytes atomic.Int64 // since the last check
	limit int64
	some  chan struct{} // capacity 1: signals that the field bytes is no longer 0
	full  chan struct{} // capacity 1: signals that the field bytes has reached the limit
}

func (w *written) add(bytes int) {
	total := w.bytes.Add(int64(bytes))
	if total > 0 && total == int64(bytes) {
		signal(w.some)
	}
	if total >= w.limit {
		signal(w.full)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // the signal is pending already
	}
}

// awaitCheck returns true when the next check is due, and false if the channel stop is closed first.
func (w *written) awaitCheck(room Room, stop <-chan struct{}) bool {
	if room == RoomEnough {
		select {
		case <-stop:
			return false
		case <-beat.After(idleSpaceEvery):
			return true
		case <-w.some:
		}
	}
	select {
	case <-stop:
		return false
	case <-time.After(spaceEvery):
	case <-w.full:
	}
	return true
}

// watchSpace checks the free space until the node stops, and tells the replicas.
func (n *Node) watchSpace() {
	space := n.config.Storage.Space()
	if space.Reserve == 0 {
		return
	}
	for n.disk.written.awaitCheck(space.Room, n.stopping) {
		n.disk.written.bytes.Store(0)
		before := space
		space = n.disk.budget.check(n.config.Storage)
		for _, s := range n.shards {
			if space.Room != before.Room || space.isTight() != before.isTight() {
				s.inbox.putCall(s.updateRoom)
			}
			if s.hasBlocked.Load() {
				s.inbox.putCall(s.reviewBlocked)
			}
		}
	}
}

// updateRoom tells every replica if the room has changed. Only the owner calls it.
func (s *shard) updateRoom() {
	space := s.node.config.Storage.Space()
	if space.Room == s.room && space.isTight() == s.tight {
		return
	}
	s.room, s.tight = space.Room, space.isTight()
	for _, r := range s.replicas {
		s.notifyReplica(r)
	}
}

// notifyReplica tells one replica how much room there is. Only the owner calls it.
func (s *shard) notifyReplica(r *replica) {
	low := s.node.lowFor(r.stream, s.room) || !s.node.disk.budget.space().holds(r.blockedBy)
	r.progress.setFull(low)
	tight := s.tight && !s.node.usesReserve(r.stream)
	s.step(&r.slot, replication.Space{Tight: tight, Low: low, Blocked: r.blockedBy.bytes > 0})
}
