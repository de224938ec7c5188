package state

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// A replica is pinned if a statement has named its node. If that node is drained, or is absent for a long time, another
// node takes the replica temporarily. The other node is called a stand-in, and is the nearest node that is allowed
// (rank.distance). Desc.Pins remembers the named nodes meanwhile, so that the replica can return.

// nextPins returns the Pins of d, whose configuration follows that of old.
func (f *Fold) nextPins(old, d *Desc) []replication.NodeID {
	pins := d.Pins
	switch {
	case f.now.cluster < Version9 || d.PendingMove.Members != nil: // CANCEL may need the current pins
		return pins
	case !d.Pinned:
		return nil
	case old.PendingMove.Members != nil && !old.PendingMove.Reverted && slices.Equal(d.Config.Members, old.Config.Members):
		pins = old.PendingMove.Members // a statement's move has ended, perhaps with a stand-in
	case pins == nil:
		pins = d.Config.Old
	}
	if d.Config.Old == nil && Except(pins, slices.Concat(d.Config.Members, f.now.dropped)) == nil {
		return nil
	}
	return pins
}

// returned returns the members of d after one replica has gone back to the node to which it is pinned.
func (t *topology) returned(d *Desc) (members []replication.NodeID, ok bool) {
	standIns := Except(d.Config.Members, d.Pins)
	for _, pin := range Except(d.Pins, d.Config.Members) {
		if standIns == nil || !t.isOpenTo(d, pin) {
			continue
		}
		t.snapshot.NearestFirst(pin, standIns)
		members = Except(append(slices.Clip(d.Config.Members), pin), standIns[:1])
		if !t.shortage(d, members, noMargin).Exists() {
			return members, true
		}
	}
	return nil, false
}
