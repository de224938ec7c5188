package grace

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// ahead remembers that a replica has held entries whose timestamps lay in the future. Once those times have passed,
// nothing else distinguishes such entries from later ones. A snapshot that is cut by timestamps (package cut) would
// then leave them out, although they were acknowledged before the time of that snapshot.
type ahead struct {
	until int64         // the latest of those timestamps, in µs since 1970
	lead  time.Duration // the most by which one of them was ahead

	// The field stored is the timestamp of the last entry from before the node's start, and loadedAt is when that
	// entry was loaded. The entry's lead is computed later, since the clock may not be corrected yet.
	stored   int64
	loadedAt replication.Time
}

// MinLead is the lead above which an entry counts as dated ahead. A smaller lead is within the error with which the
// nodes compare their clocks.
const MinLead = 10 * time.Millisecond

// noteStored records the date of the last entry that a replica has stored before the node's start.
func (k *Keeper) noteStored(id replication.StreamID, last *replication.Entry) {
	if agreed, ok := k.cfg.Clock.(interface{ NotBefore(wall int64) }); ok {
		agreed.NotBefore(last.AppendedAt)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	a := &k.streamLocked(id).ahead
	a.stored, a.loadedAt = last.AppendedAt, k.cfg.Clock.Now()
}

// noteDate records how far the last entry of a write is dated ahead of wall, the present time of day.
func (k *Keeper) noteDate(id replication.StreamID, last *replication.Entry, wall int64) {
	if last.AppendedAt <= wall+MinLead.Microseconds() {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	a := &k.streamLocked(id).ahead
	if wall-a.until > historySpan.Microseconds() {
		a.lead = 0
	}
	a.until, a.lead = max(a.until, last.AppendedAt), max(a.lead, time.UnixMicro(last.AppendedAt).Sub(time.UnixMicro(wall)))
}

// LeadAt returns how far a replica's entries may have been dated ahead at a recent time of day.
func (k *Keeper) LeadAt(id replication.StreamID, wall int64) (lead time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.streams[id]
	if s != nil && s.ahead.until > wall {
		lead = s.ahead.lead
	}
	if s != nil && s.ahead.stored > wall {
		loaded := time.UnixMicro(k.cfg.Clock.Wall()).Add(s.ahead.loadedAt.Sub(k.cfg.Clock.Now()))
		lead = max(lead, time.UnixMicro(s.ahead.stored).Sub(loaded))
	}
	return lead
}
