package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/replication/node"
)

// space is the free space of the disk when it was last checked.
type space struct {
	reserve uint64 // bytes to keep free; 0 turns the checks off

	mu      sync.Mutex // held during a check; guards the fields below
	ballast datadir.Ballast
	unknown bool // the last check failed
	seen    atomic.Pointer[node.Space]
}

// Space returns the result of the last CheckSpace.
func (s *Store) Space() node.Space {
	if seen := s.space.seen.Load(); seen != nil {
		return *seen
	}
	return node.Space{}
}

// CheckSpace checks how much space the disk has, and frees the space of trimmed entries. When space runs low, it
// makes a checkpoint while there is still room for one. So a restart on a full disk has little left to replay.
func (s *Store) CheckSpace() node.Space {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	before := s.Space()
	if s.space.reserve == 0 || s.enter() != nil {
		return before
	}
	defer s.users.leave()
	now, err := s.measureSpace(before.Room)
	if err != nil && !s.space.unknown {
		s.config.Logger.Warn("cannot tell how much of the disk is free", "error", err)
	}
	if s.space.unknown = err != nil; s.space.unknown {
		return before
	}
	s.space.seen.Store(&now)
	if now.Room != before.Room {
		s.logRoom(now, before.Room)
	}
	s.separation.spaceChecked(now)
	s.room.owed.Store(now.Owed)
	if s.room.grown(now.Free) {
		s.compactor.retry()
	}
	if s.separation.endRest() {
		s.reclaimer.warnKept(s.reclaimer.compactParts())
		s.flushLater()
	}
	if s.pace.rangeDeletions.Load() > maxRangeDeletions {
		s.flushLater()
	}
	if now.Room == node.RoomEnough {
		if now.Free >= now.Reserve+now.Reserve/8+s.space.ballast.Bytes {
			s.space.ballast.Fill()
		}
		s.reclaimer.reclaim(max(1, min(muchTrimmed, now.Reserve/4)))
		return now
	}
	checkpointFits := now.Free >= uint64(s.backlog.Load())+lastReserve(now.Reserve)
	if now.Room == node.RoomNone || !checkpointFits || s.room.grown(now.Free+s.space.ballast.Bytes) {
		if err := s.space.ballast.Drop(now.Free); err != nil {
			s.config.Logger.Error("the disk is full", "error", err)
		}
	}
	if before.Room != node.RoomEnough {
		s.reclaimer.reclaim(0)
		return now
	}
	if s.Checkpoint() != nil {
		return now
	}
	s.trims.lookAgain()
	s.reclaimer.reclaim(0)
	s.reclaimer.warnKept(s.reclaimer.compactDeletions())
	return now
}

// measureSpace reads the backlog (the bytes that are not flushed yet) before it reads the free space. If a flush ends
// in between, its bytes then count twice. In the other order they would not count at all.
func (s *Store) measureSpace(before node.Room) (node.Space, error) {
	now := node.Space{Reserve: s.space.reserve, Lent: s.space.ballast.Missing()}
	maxBacklog := uint64(s.config.maxBacklog())
	if j := s.journaled.Load(); j != nil {
		now.Owed = uint64(s.backlog.Load())
		// A journal file grows beyond maxBacklog only for a change that is larger than that (S5). A change that
		// exceeds the ballast still counts twice, since a replay may flush it again.
		if size := j.dir.SmallerFile(); size >= maxBacklog {
			now.Journal = min(size, s.space.ballast.Bytes)
		}
	}
	usage, err := s.config.FS.GetDiskUsage(s.config.Dir)
	now.Free, now.Total = usage.AvailBytes, usage.TotalBytes
	free := now.Free
	if now.Owed > maxBacklog { // more than the reserve is meant to absorb
		free -= min(free, now.Owed)
	}
	now.Room = max(roomOf(now.Free, now.Reserve, before), min(roomOf(free, now.Reserve, before), node.RoomLow))
	now.Cramped = now.Room == node.RoomNone || now.Room == node.RoomLow && s.room.lacking()
	return now, err
}

// flushLater begins a flush, and does not wait for it. An idle Pebble does not look for files to compact or rewrite, so
// a flush also serves to make it look.
func (s *Store) flushLater() {
	s.pace.rangeDeletions.Store(0)
	if _, err := s.db.AsyncFlush(); err != nil {
		s.failure.fail(fmt.Errorf("flush: %w", err))
	}
}

func (s *Store) logRoom(now node.Space, before node.Room) {
	level, message := slog.LevelWarn, "the disk is nearly full: no new entries are taken"
	switch {
	case now.Room == node.RoomEnough:
		level, message = slog.LevelInfo, "the disk has room again"
	case now.Room == node.RoomNone:
		message = "the disk is full: no changes of the catalog are taken either"
	case before == node.RoomNone:
		message = "the disk is nearly full: changes of the catalog are taken again"
	}
	s.config.Logger.Log(context.Background(), level, message,
		"dir", s.config.Dir, "free_bytes", now.Free, "min_free_bytes", now.Reserve, "total_bytes", now.Total)
}

// lastReserve returns the part of a reserve that is kept for the writes that must continue when all others have
// stopped.
func lastReserve(reserve uint64) uint64 { return reserve / 8 }

// roomOf classifies the free space of a disk. Once the free space has fallen below a threshold, it has to rise an
// eighth above that threshold to count as recovered. So the result does not flip with every file.
func roomOf(free, reserve uint64, before node.Room) node.Room {
	low, none := reserve, lastReserve(reserve)
	if before >= node.RoomLow {
		low += low / 8
	}
	if before >= node.RoomNone {
		none += none / 8
	}
	switch {
	case free < none:
		return node.RoomNone
	case free < low:
		return node.RoomLow
	}
	return node.RoomEnough
}

const (
	maxReserve = 1 << 30
	// reserveOfGroup is the space that the largest group needs in the journal and in a table, in addition to the
	// memtables.
	reserveOfGroup = 64 << 20
	// memTablesOfReserve is the size of the reserve in memtables. Four may wait to be
	// written as tables; the rest is for writes under way and for compactions.
	memTablesOfReserve = 16
)

// reserveOf returns how many bytes of the disk to keep free.
func reserveOf(c Config) uint64 {
	switch {
	case c.MinFree > 0:
		return uint64(c.MinFree)
	case c.MinFree < 0 || c.ReadOnly:
		return 0
	}
	usage, err := c.FS.GetDiskUsage(c.Dir)
	if err != nil {
		if !errors.Is(err, vfs.ErrUnsupported) {
			c.Logger.Warn("cannot tell how large the disk is", "error", err)
		}
		return 0
	}
	return defaultReserve(usage.TotalBytes)
}

// defaultReserve returns how many bytes of a disk to keep free. That is an eighth of the disk, but at most
// maxReserve, which covers all writes that can be under way. It is at least what a large group needs, unless the disk
// is tiny.
func defaultReserve(total uint64) uint64 {
	return min(maxReserve, max(total/8, min(reserveOfGroup, total/4)))
}

// maxWorkingSpace limits the part of the ballast that is for the small writes and compactions after a start.
const maxWorkingSpace = 64 << 20

// ballastSize returns the size of the ballast, the file that is deleted to let a node start on a full disk. It must
// free enough space to replay and flush the largest backlog (S5), and then to trim.
func ballastSize(c *Config, reserve uint64) uint64 {
	return uint64(c.maxBacklog()) + min(maxWorkingSpace, reserve/4)
}

// memTableBytes returns the size of memtables that fits a reserve.
func memTableBytes(reserve uint64) uint64 {
	if reserve == 0 {
		return defaultMemTableBytes
	}
	return max(minMemTableBytes, min(defaultMemTableBytes, reserve/memTablesOfReserve))
}
