package grace

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

const (
	// sweepEvery is how often the limits are checked while there are hidden entries.
	sweepEvery = time.Second
	// spareReserves is the free space that hidden entries must leave, in multiples of the disk's reserve. It leaves a
	// margin above two reserves, below which a node accepts no more replicas.
	spareReserves = 4
	// unwatchedCap is the cap of a node that does not know its free space.
	unwatchedCap = 1 << 30
)

// nodeCap returns how many bytes a node may hide. The streams of one owner get half of that.
func nodeCap(s node.Space) uint64 {
	switch {
	case s.Total == 0:
		return unwatchedCap
	case s.Room != node.RoomEnough || s.Free < s.Owed+spareReserves*s.Reserve:
		return 0
	}
	return s.Free / 10
}

func (k *Keeper) signal() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Run erases hidden entries when they are due, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	for ctx.Err() == nil {
		k.measure()
		if k.erase() {
			backoff.Sleep(ctx, sweepEvery)
			continue
		}
		select {
		case <-k.wake:
		case <-ctx.Done():
		}
	}
}

// erase erases the runs that are due, and reports whether any are left.
func (k *Keeper) erase() (more bool) {
	k.lockWriting()
	defer k.unlockWriting()
	disk, hasPacks := k.Storage.(packed)
	keepPacks := hasPacks && k.Space().Cramped
	var writes []replication.Write
	for id, last := range k.lastDue() {
		below := last.below
		if keepPacks {
			if last.stuck {
				continue
			}
			below = disk.PackStart(id, below)
		}
		k.forget(id, last.below, below)
		writes = append(writes, replication.Write{Stream: id, Below: below, Lazy: true})
	}
	if len(writes) > 0 {
		_, _ = k.Storage.Apply(writes, false) // an error is final, so the next write of a replica reports it
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.hidden) > 0
}

// packed is a storage that keeps consecutive entries in packs: see store.Store.
type packed interface {
	PackStart(replication.StreamID, replication.EntryID) replication.EntryID
}

// forget removes a stream's runs of hidden entries below the id due. Only the entries below the id erased are really
// erased. Any entries between the two ids stay hidden, as one run.
func (k *Keeper) forget(id replication.StreamID, due, erased replication.EntryID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	rest := k.hidden[id][0]
	runs := slices.DeleteFunc(k.hidden[id], func(r run) bool { return r.below <= due })
	if erased < due {
		rest.from, rest.below, rest.measured, rest.stuck = max(rest.from, erased), due, false, true
		runs = slices.Insert(runs, 0, rest)
	}
	k.hidden[id] = runs
	if len(runs) == 0 {
		delete(k.hidden, id)
	}
}

// erasedAtOnce limits the streams that expire in one sweep, because appends wait for their erasure.
const erasedAtOnce = 256

// lastDue returns, for each stream, the last run that is too old (G2) or exceeds a cap (G3). The streams with the
// fewest hidden bytes get their share of the caps first, so a large trim does not erase the hidden entries of other
// streams.
func (k *Keeper) lastDue() map[replication.StreamID]run {
	k.mu.Lock()
	defer k.mu.Unlock()
	sizes := make(map[replication.StreamID]uint64, len(k.hidden))
	for id, runs := range k.hidden {
		for _, r := range runs {
			sizes[id] += r.bytes
		}
	}
	ids := slices.SortedFunc(maps.Keys(sizes), func(a, b replication.StreamID) int {
		return cmp.Or(cmp.Compare(sizes[a], sizes[b]), cmp.Compare(a, b))
	})
	now, limit := k.cfg.Clock.Now(), nodeCap(k.Space())
	due, owned, total := make(map[replication.StreamID]run), make(map[uint32]uint64), uint64(0)
	for _, id := range ids {
		owner, bytes := k.cfg.Owner(id), sizes[id]
		for _, r := range k.hidden[id] {
			period := k.cfg.Period - sweepEvery
			if r.unread && now >= k.streamLocked(id).readUntil {
				period = firstReaderWait
			}
			expired := now.Sub(r.since) >= period && len(due) < erasedAtOnce
			if !expired && total+bytes < limit && owned[owner]+bytes < limit/2 {
				break
			}
			due[id] = r
			bytes -= r.bytes
		}
		total += bytes
		owned[owner] += bytes
	}
	return due
}
