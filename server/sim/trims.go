package sim

import (
	"fmt"
	"time"

	"github.com/walle-log/walle/replication"
)

// checkTrims checks that no disk has trimmed an entry too early. A trim is allowed if a client has asked for it, or if
// the entry is beyond the stream's retention. A replica may also evict an entry that is in an archived object, once
// another node has read that object back.
func (w *world) checkTrims(log *catalogLog) error {
	_, recovered := w.history.catalogRecovered()
	stages := log.stages(recovered)
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, d := range w.ledger.deletions {
		past := stagesUntil(stages[d.stream], d.at)
		if !d.trim || d.archived || len(past) == 0 || isDropped(past) || w.mayTrim(d, past) {
			continue
		}
		now := past[len(past)-1]
		return fmt.Errorf("at %v, %s trims entry %d of stream %d (%q), which is %v old and one of %d. "+
			"No client has asked for that, no verified object has it, and its retention is %+v",
			d.at, d.host, d.ID, d.stream, now.Name, w.ageOf(d), d.last, now.Retention)
	}
	return nil
}

// ageOf returns how old an entry was when it was deleted.
func (w *world) ageOf(d deletion) time.Duration {
	return d.at - time.UnixMicro(d.AppendedAt).Sub(w.began)
}

// mayTrim reports whether a client or the stream's retention allows a trim.
func (w *world) mayTrim(d deletion, past []stage) bool {
	limit := past[0].Retention
	size := entryBytes
	if w.weights.archive != nil { // an archived object with a single entry is larger than entryBytes
		size *= 2
	}
	for _, s := range past {
		if len(s.Config.Members) == 1 { // with a single member, the size is that disk's own estimate
			size = max(size, w.hostOf(s.Config.Members[0]).entryBytes())
		}
	}
	return d.trimAsked > 0 && d.trimAsked <= d.at || past[0].Consumer != nil && d.ID < d.last ||
		limit.Age > 0 && w.ageOf(d) >= limit.Age ||
		limit.Bytes > 0 && int64(d.last-d.ID+1)*size > limit.Bytes
}

// entryBytes is the true size of each entry.
const entryBytes int64 = 100

// entryBytes is what the host's disk estimates for an entry. One disk may count too much, as a real disk does for data
// that is not compressed yet.
func (h *host) entryBytes() int64 {
	if h.index+1 == h.world.weights.bloated {
		return 3 * entryBytes
	}
	return entryBytes
}

// SeekSize returns the start of the longest suffix of the range from..to that fits in the given number of bytes, by
// this disk's estimate. If not even the last entry fits, it returns the end of the range.
func (d *disk) SeekSize(_ replication.StreamID, from, to replication.EntryID, bytes uint64) (replication.EntryID, error) {
	fit := max(1, replication.EntryID(bytes/uint64(d.host.entryBytes())))
	return max(from, to+1-min(fit, to)), nil
}
