package store

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// compactionRoom decides how much of the disk a compaction may fill, and when one that did not fit is tried again.
//
// A compaction frees space only when it ends, so on a full disk it has to use the reserve. But the journal and the
// flushes must always find space. So a compaction leaves at least as many bytes free as it has written, up to half of
// the reserve. A small compaction can therefore run on an almost empty reserve, whereas a large one gives up while half
// of the reserve is left.
//
// Pebble would repeat a failed compaction at once and before all others, and it would fail at the same point. So all
// compactions are held back until the disk has more space, or more entries are trimmed.
type compactionRoom struct {
	reserve   uint64 // if 0, nothing watches the disk, so compactions are never held back
	log       *slog.Logger
	scheduler *scheduler
	owed      atomic.Uint64 // node.Space.Owed of the last check; compactions must leave it free

	mu      sync.Mutex // guards the fields below; taken with Pebble's mutex held
	running int        // unlike scheduler.running, it includes compactions that Pebble starts without asking
	written uint64     // bytes written by all running compactions, or somewhat more
	refused uint64     // their largest write that did not fit
	need    uint64     // free bytes at which a failed compaction may fit; 0 if none is waiting
	short   bool       // a compaction found no room, and none has succeeded after a later release
	until   time.Time  // the end of the pause after that compaction
}

// spare returns how many bytes a compaction must leave free once it has written the given number.
func (r *compactionRoom) spare(written uint64) uint64 {
	return min(max(written, r.reserve/64), r.reserve/2)
}

// take reports whether n more bytes of output fit, given the disk's free bytes, and counts them if so. Bytes that do
// not fit are not counted, so that they do not hinder a small compaction that runs at the same time.
func (r *compactionRoom) take(n, free uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if free < n+r.spare(r.written+n)+r.owed.Load() {
		r.refused = max(r.refused, n)
		return false
	}
	r.written += n
	return true
}

// count counts n more bytes of output that cannot be refused.
func (r *compactionRoom) count(n uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written += n
}

// began records the start of a compaction.
func (r *compactionRoom) began() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running++
}

// ended records the result of a compaction.
func (r *compactionRoom) ended(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	wanted := r.written + r.refused
	r.running--
	if r.running == 0 {
		r.written, r.refused = 0, 0
	} else { // the bytes may belong to the other compaction, so keep as many as affect spare
		r.written = min(r.written, r.reserve/2)
	}
	if err == nil && r.short && r.need == 0 {
		r.short = false
		r.log.Info("compactions have room again")
	}
	if !isFull(err) {
		return
	}
	if !r.short {
		r.short = true
		r.log.Warn("compactions wait for room on the disk", "error", err.Error())
	}
	r.until = r.scheduler.failed()
	if r.reserve > 0 {
		if need := (wanted + r.spare(wanted)) * 9 / 8; r.need == 0 || need < r.need {
			r.need = need
		}
		r.scheduler.hold(true)
	}
}

// yield stops holding compactions back, after the compactor has postponed the manual compactions that found no room.
// Pebble does not repeat a manual compaction by itself. If one of its automatic compactions has no room either, that
// failure holds all compactions back again.
func (r *compactionRoom) yield() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.need = max(r.need, 1) // release may have run before putOff; need > 0 ensures another retry
	r.scheduler.hold(false)
}

// grown reports whether the disk now has enough free bytes for a compaction that has failed.
func (r *compactionRoom) grown(free uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return 0 < r.need && r.need+r.owed.Load() <= free
}

// waiting reports whether a compaction has found no room since the last release.
func (r *compactionRoom) waiting() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.need > 0
}

// release lets all compactions try again.
func (r *compactionRoom) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.need = 0
	r.scheduler.hold(false)
}

// lacking reports whether compactions cannot be expected to catch up.
func (r *compactionRoom) lacking() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.short || time.Now().Before(r.until)
}
