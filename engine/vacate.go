package engine

import (
	"errors"
	"time"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// A replica's place is its key in the storage, which is the stream's id. After a recovery, an older copy of the stream
// may occupy that place. It is either a void copy, which the recovery has left out, or a survivor's copy that has to
// give up archived entries. Vacating the place takes as long as reading the copy, so it happens in the background.

// afterMove reports whether a copy of a stream is being moved out of the replica's place. If so, it records the
// parameter want as the replica to host afterwards. A nil value means that no replica is wanted.
func (rs *Replicas) afterMove(id replication.StreamID, want *hosting) (moving bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if _, moving = rs.vacating[id]; moving {
		rs.vacating[id] = want
	}
	return moving
}

// moveAgain is the longest pause between two attempts to move a copy. The first pauses are short, since the stream
// may need the replica.
const moveAgain = 10 * time.Second

// vacate starts to move a copy out of a replica's place, and hosts the replica afterwards. The caller holds the
// stream's lock in Engine.Upkeep.
func (rs *Replicas) vacate(id replication.StreamID, want hosting) {
	if rs.afterMove(id, &want) {
		return
	}
	rs.mu.Lock()
	rs.vacating[id] = &want
	rs.mu.Unlock()
	rs.moves.Go(func() {
		delay := backoff.Delay{Min: moveAgain / 20, Max: moveAgain}
		for !rs.tryVacate(id) {
			select {
			case <-time.After(delay.Next()):
			case <-rs.engine.closing.Done():
				return
			}
		}
	})
}

// sizeInPlace estimates the disk space of the copy in the place of a stream's replica; 0 if that is not known.
func (rs *Replicas) sizeInPlace(id replication.StreamID) (size uint64) {
	if storage, ok := rs.engine.cfg.Storage.(status.Sized); ok {
		size, _ = storage.DiskUsage(id)
	}
	return size
}

// tryVacate makes one attempt to move the copy. It returns true if the attempt has succeeded, or if the replica is no
// longer wanted.
func (rs *Replicas) tryVacate(id replication.StreamID) (over bool) {
	var join Join
	rs.mu.Lock()
	if want := rs.vacating[id]; want != nil {
		join = want.join
	}
	rs.mu.Unlock()
	err := rs.engine.Tiers.secure(id, join)
	defer rs.engine.Upkeep.Lock(id)()
	if err == nil {
		err = rs.node.MoveVoid(id, rs.sizeInPlace(id))
	}
	rs.mu.Lock()
	want := rs.vacating[id]
	if over = want == nil || err == nil && want.join == join; over { // another recovery may have changed the join
		delete(rs.vacating, id)
	}
	rs.mu.Unlock()
	if over || errors.Is(err, errStarting) {
		rs.engine.Blocked.Set(id, nil)
	} else {
		rs.engine.Blocked.Set(id, err)
	}
	if over && want != nil {
		err = rs.host(id, *want)
	}
	if err != nil && rs.engine.closing.Err() == nil {
		rs.engine.cfg.Logger.Warn("this node cannot make its replica of a stream", "stream", id, "reason", err)
	}
	return over
}
