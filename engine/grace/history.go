package grace

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// history lists the recent values of a replica's first entry, oldest first, each with the time at which it took
// effect.
type history []beginning

type beginning struct {
	first replication.EntryID
	since int64 // the time of day, in µs since 1970
}

// These limit the length and the age of a history. A history may exceed historyMax while its oldest value was still in
// effect within firstReaderWait, because a new reader may need that value.
const (
	historyMax  = 256
	historySpan = DefaultPeriod
)

func (h history) first() replication.EntryID {
	if len(h) == 0 {
		return 1
	}
	return h[len(h)-1].first
}

// note records the first entry of a state that is written at wall. It ignores the state of a replica that no writer
// has reached, because that replica has not learned of earlier trims yet.
func (h *history) note(state *replication.State, wall int64) {
	if len(state.History) == 0 || (len(*h) > 0 && h.first() == state.First) {
		return
	}
	all := append(*h, beginning{state.First, wall})
	endedBefore := func(age time.Duration) bool { return len(all) > 1 && wall-all[1].since > age.Microseconds() }
	for endedBefore(historySpan) || (len(all) > historyMax && (endedBefore(firstReaderWait) || wall < all[1].since)) {
		all = all[1:]
	}
	*h = all
}

// FirstAt returns the first entry that a stream's replica had at a recent time of day, in µs since 1970; 0 if that is not
// known.
func (k *Keeper) FirstAt(id replication.StreamID, wall int64) replication.EntryID {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s := k.streams[id]; s != nil {
		for _, b := range slices.Backward(s.history) {
			if b.since <= wall {
				return b.first
			}
		}
	}
	return 0
}

// NoteExpired records that the stream's retention has expired all entries with an id < below.
func (k *Keeper) NoteExpired(id replication.StreamID, below replication.EntryID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s := k.streams[id]; s != nil {
		s.expired = max(s.expired, below)
	}
}

// ExpiredBelow returns the highest entry that was passed to NoteExpired, or 0.
func (k *Keeper) ExpiredBelow(id replication.StreamID) replication.EntryID {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s := k.streams[id]; s != nil {
		return s.expired
	}
	return 0
}
