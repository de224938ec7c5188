package state

import (
	"cmp"

	"github.com/walle-log/walle/replication"
)

// With two regions, one of them holds the majority of each stream's replicas. Either choice spreads the replicas
// equally well. But appends are fast only in the region with the majority, and the stream stops if that region is lost.
// If load decided, adding an empty second region would move the majorities away from the clients. So each stream has a
// home region. When nodes are chosen, the spread over regions, zones and hosts counts most, then the home, and then the
// load.

// HomeSet sets the cluster's home region. The planner then moves the majorities there.
type HomeSet struct {
	Region string // "" leaves each majority where it is
}

func (f *Fold) setHome(c *HomeSet) Outcome {
	f.now.home = c.Region
	return Outcome{}
}

// HomeRegion returns the region that a statement has chosen for the majorities, or "" if there is none.
func (s *Snapshot) HomeRegion() string { return s.home }

// NewHome returns the change that sets the home region, or an error if that region has no node.
func (s *Snapshot) NewHome(region string) (*HomeSet, error) {
	if region == "" {
		return &HomeSet{}, nil
	}
	return &HomeSet{Region: region}, s.checkRegions([]string{region})
}

// homeOf returns the region that should hold the majority of d's replicas, or 0 if there is no preference. Unless the
// cluster has a home region, a stream's majority stays where it is. A new consumer gets its majority where its stream
// has it, and a new stream where the system stream has it. The loss of the other region then stops none of them.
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

// majorityRegion returns the region that holds a majority of the given members, or 0 if there is none.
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

// keepsMajority reports whether members have their majority in the same region as d's current members.
func (t *topology) keepsMajority(d *Desc, members []replication.NodeID) bool {
	return t.majorityRegion(members) == t.majorityRegion(d.Config.Members)
}

// broughtHome returns new members for d that have their majority in d's home region, if another region has the
// majority now. The move needs as much free space as a move for balance, so that a replica that has left a full node
// does not return at once.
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
