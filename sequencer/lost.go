package sequencer

import (
	"context"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// The last entries of a key may have been lost, and then abandoned by an operator. The index of keys usually tells
// how many of the lost entries had the key, and thus the key's version. If the index cannot tell, there is still a
// bound, since each lost entry has raised one version by one:
//
//	entries   … k:7 … | 100 lost | …           the version of k is between 7 and 107
//
// A row without a version then gets 108, which was never issued. A row that explicitly gives version 8 may be right,
// and its client has no other way to go on. So that row is appended, although a lost entry may have had the same
// version (S12).

// addLost corrects the map found, which holds the latest readable entry of each key. It accounts for the abandoned
// entries that follow those readable entries. The keys have no entries above horizon.
func (l *log) addLost(ctx context.Context, found map[string]latest, horizon replication.EntryID) {
	req := l.request(engine.ReadRequest{}, nil)
	var readable []replication.EntryID
	for key, k := range found {
		req.Keys, readable = append(req.Keys, []byte(key)), append(readable, k.entry)
	}
	for _, lost := range slices.Backward(l.lost.From(l.first)) {
		if lost.First > horizon {
			continue
		}
		counts, unknown := l.sequencer.service.cfg.Keys.CountLost(ctx, req, lost)
		for i, key := range req.Keys {
			k := found[string(key)]
			switch {
			case readable[i] > lost.Last:
			// The key occurs in a later lost range, whose entries may have skipped versions because of this range.
			case k.entry > lost.Last:
				k.version += counts[i]
				k.doubt += int64(lost.Last+1-lost.First) - counts[i]
			case counts[i]+unknown > 0:
				k = latest{version: k.version + counts[i], entry: lost.Last, doubt: unknown}
				if lost.Grown { // as above: an entry may have skipped versions for the earlier part of the range
					k.doubt = int64(lost.Last+1-lost.First) - counts[i]
				}
				if readable[i] == 0 { // the key's first versions may be among the trimmed entries
					k.doubt += int64(l.first - 1)
				}
			}
			found[string(key)] = k
		}
	}
}

// highest returns the highest version that a key may have.
func (k *key) highest(l *latest) int64 {
	switch {
	case l.entry < k.first:
		return 0
	case k.unique:
		return 1
	}
	return l.version + l.doubt
}
