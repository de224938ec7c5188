package state

import (
	"cmp"

	"github.com/walle-log/walle/replication"
)

// With two regions, one of them has the majority of each stream. Either choice spreads the replicas equally well, but
// appends are fast only in that region, and the stream stops without it. If the load decided, an empty second region would
// take the majorities away from the programs. So each stream has a home, which ranks below the spread and above the load.

// HomeSet sets the cluster's home region. The planner then moves the majorities there.
type HomeSet struct {
	Region string // "" leaves each majority where it is
}

func (f *Fold) setHome(c *HomeSet) Outcome {
	f.now.home = c.Region
	return Outcome{}
}

// HomeRegion returns the region that a statement has chosen for the majorities; "" if none has.
func (s *Snapshot) HomeRegion() string { return s.home }

// NewHome returns the change that sets the home region, or an error if that region has no node.
func (s *Snapshot) NewHome(region string) (*HomeSet, error) {
	if region == "" {
		return &HomeSet{}, nil
	}
	return &HomeSet{Region: region}, s.checkRegions([]string{region})
}

// homeOf returns the region that should have the majority of d, if any region has it; 0 if that does not matter. A new
// stream or consumer joins the log that it depends on, so that the loss of the other region stops neither.
func (t *topology) homeOf(d *Desc) domain {
	if t.home != 0 && d.within(t.snapshot.home) {
		return t.home
	}
	home := t.majorityRegion(d.Config.Members)
	if home == 0 && d.Consumer != nil {
		stream, _ := t.snapshot.StreamByID(d.Consumer.Stream)
		home = t.majorityRegion(stream.Config.Members)
	}
	return cmp.Or(home, t.majorityRegion(t.snapshot.system.Members))
}

// majorityRegion returns the region that has a majority of some members; 0 if none has.
func (t *topology) majorityRegion(members []replication.NodeID) domain {
	for _, m := range members {
		region, count := t.site(m).region, 0
		for _, o := range members {
			if t.site(o).region == region {
				count++
			}
		}
		if count > len(members)/2 {
			return region
		}
	}
	return 0
}

// keepsMajority reports whether some members have their majority in the same region as those of d.
func (t *topology) keepsMajority(d *Desc, members []replication.NodeID) bool {
	return t.majorityRegion(members) == t.majorityRegion(d.Config.Members)
}

// broughtHome returns the members of d with their majority in its home, if another region has it now. The move needs the
// room of a move for balance, so that a replica which has left a full node does not return at once.
func (t *topology) broughtHome(d *Desc) (members []replication.NodeID, ok bool) {
	if t.home == 0 {
		return nil, false
	}
	if now := t.majorityRegion(d.Config.Members); now == 0 || now == t.homeOf(d) {
		return nil, false
	}
	members, shortage := t.place(request{Desc: d, replicas: len(d.Config.Members), margin: balanceMargin})
	complete := len(members) == len(d.Config.Members) && !shortage.Exists()
	return members, complete && t.keepsSpread(d, members) && t.majorityRegion(members) == t.home
}
