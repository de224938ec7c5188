package grace

import (
	"math"
	"slices"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// sized is a storage that can estimate the bytes of entries on its disk.
type sized interface {
	DiskUsage(replication.StreamID) (uint64, error)
	SizeOf(id replication.StreamID, from, to replication.EntryID) (uint64, error)
}

// measure finds the sizes of new runs. It reads the disk, and so holds no lock meanwhile.
func (k *Keeper) measure() {
	disk, ok := k.Storage.(sized)
	if !ok {
		return
	}
	for id, runs := range k.unmeasured() {
		for _, r := range runs {
			bytes, _ := disk.SizeOf(id, r.from, r.below-1) // a run that cannot be read still expires
			k.mu.Lock()
			if i := slices.IndexFunc(k.hidden[id], func(now run) bool { return now.from == r.from }); i >= 0 {
				now := &k.hidden[id][i]
				now.bytes, now.measured = bytes, now.below == r.below
			}
			k.mu.Unlock()
		}
	}
}

func (k *Keeper) unmeasured() map[replication.StreamID][]run {
	k.mu.Lock()
	defer k.mu.Unlock()
	found := make(map[replication.StreamID][]run)
	for id, runs := range k.hidden {
		for _, r := range runs {
			if !r.measured && r.from < r.below {
				found[id] = append(found[id], r)
			}
		}
	}
	return found
}

// Visible returns the storage with a DiskUsage that leaves hidden entries out, so that they count for no quota.
func (k *Keeper) Visible() node.Storage {
	if disk, ok := k.Storage.(sized); ok {
		return visible{k, disk}
	}
	return k.Storage
}

type visible struct {
	*Keeper
	disk sized
}

func (v visible) DiskUsage(id replication.StreamID) (uint64, error) {
	if _, first, ok := v.MaybeHidden(id); ok {
		return v.disk.SizeOf(id, first, math.MaxInt64)
	}
	return v.disk.DiskUsage(id)
}
