package node

import "sync/atomic"

// spaceBudget counts entries against the free space of the disk before they are written. Checking the disk alone
// would be too late: by the time that a check finds the disk nearly full, every node of the cluster may have a large
// group on its way here.
//
//	take ──► queued, applied ──► synced: spend ──► the next check sees the bytes, on the disk or in Space.Owed
//
// Bytes count from the call of take until a check of the disk has seen them. So they may count twice for a moment, but
// they are never missed. Any goroutine may call a spaceBudget.
type spaceBudget struct {
	taken, spent atomic.Int64 // bytes since the start
	checked      atomic.Pointer[spaceCheck]
}

// spaceCheck is the result of a check of the disk.
type spaceCheck struct {
	Space
	spent int64 // spaceBudget.spent before the check began
}

// demand is a write that needs space.
type demand struct {
	bytes int // the size of the write's entries
	// The field vital marks entries that are needed to free space or to complete a claim, so they may use all the
	// space that is left.
	vital bool
}

// cost returns how much disk space a write with the given bytes of entries takes: the space for their flush, and the
// journal's growth.
func (s Space) cost(bytes int) int64 { return int64(bytes) + max(0, int64(bytes)-int64(s.Journal)) }

// usable returns how many bytes of the disk are available to a write like d. Ordinary entries must leave room for the
// ballast, a file that the storage deletes when the disk is full. They must also leave 1.5 times the free space at
// which RoomNone begins. The catalog takes entries until RoomNone, so ordinary entries never keep it from changing.
func (s Space) usable(d demand) int64 {
	free := int64(s.Free) - int64(s.Owed)
	if d.vital {
		return free
	}
	return free - int64(s.Lent+s.Reserve*3/16)
}

// holds reports whether d fits if nothing else is written.
func (s Space) holds(d demand) bool {
	return s.Reserve == 0 || d.bytes == 0 || s.cost(d.bytes) <= s.usable(d)
}

// check measures the disk. One goroutine at a time may call it.
func (b *spaceBudget) check(storage Storage) Space {
	spent := b.spent.Load()
	space := storage.CheckSpace()
	b.checked.Store(&spaceCheck{space, spent})
	return space
}

// space returns the result of the last check.
func (b *spaceBudget) space() Space { return b.checked.Load().Space }

// take reserves space for d, if it fits together with everything that was reserved before. Once the caller has queued
// the write, it gives the cost back, because the disk then counts the write itself.
func (b *spaceBudget) take(d demand) (cost int64, ok bool) {
	c := b.checked.Load()
	cost = c.cost(d.bytes)
	if unseen := b.taken.Add(cost) - c.spent; c.Reserve > 0 && unseen > c.usable(d) {
		b.giveBack(cost)
		return 0, false
	}
	return cost, true
}

func (b *spaceBudget) giveBack(cost int64) { b.taken.Add(-cost) }
