package sim

import (
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/replication/node"
)

// reserve is the space that disks keep free in runs with consumers. In other runs, nodes do not watch their disks,
// which saves time.
const reserve = 1 << 30

// measure returns how full a disk is. Faults set the free space directly, so the result does not depend on the disk's
// content.
func (d *disk) measure() node.Space {
	if !d.host.world.weights.consumed {
		return node.Space{}
	}
	room := node.Room(d.host.room.Load())
	free := [...]uint64{node.RoomEnough: 4 * reserve, node.RoomLow: reserve / 4, node.RoomNone: reserve / 16}[room]
	if room == node.RoomEnough && d.host.tight.Load() {
		free = reserve + reserve/4
	}
	return node.Space{Free: free, Total: 8 * reserve, Reserve: reserve, Room: room}
}

// CheckSpace implements node.Storage.
func (d *disk) CheckSpace() node.Space {
	now := d.measure()
	d.checked.Store(&now)
	return now
}

// Space implements node.Storage.
func (d *disk) Space() node.Space {
	if last := d.checked.Load(); last != nil {
		return *last
	}
	return node.Space{}
}

// fillDisks fills some disks for a while, until less than their reserve is free. Some other disks keep room for
// appends, but have none for copies of replicas.
func fillDisks(w *world, r *rand.Rand) {
	for _, h := range w.hosts {
		if room := [...]node.Room{node.RoomEnough, node.RoomLow, node.RoomLow, node.RoomNone}[r.IntN(4)]; room != node.RoomEnough {
			w.tell("the room on the disk of %s is %v", h, room)
			h.room.Store(uint32(room))
			defer h.room.Store(uint32(node.RoomEnough))
		} else if h.index%2 == 0 {
			w.tell("the disk of %s has no room for copies", h)
			h.tight.Store(true)
			defer h.tight.Store(false)
		}
	}
	time.Sleep(noticeRoom)
	w.lasts(r)
	w.tell("the disks have room again")
}

// noticeRoom is longer than an idle node takes to notice that its disk has filled.
const noticeRoom = 1500 * time.Millisecond

// setRoom sets how full all disks are, and returns when the nodes have noticed.
func (w *world) setRoom(room node.Room) {
	if !w.weights.consumed {
		return
	}
	w.tell("the room on all disks is %v", room)
	for _, h := range w.hosts {
		h.room.Store(uint32(room))
	}
	time.Sleep(noticeRoom)
}
