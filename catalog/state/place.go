package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
)

// Placement says which nodes should hold the replicas of a stream.
type Placement struct {
	Members  []string  // names of nodes; nil lets the catalog choose
	Replicas int       // 0 keeps the number, or is the default for a new stream
	Reset    bool      // use the default number: three, or fewer if there are fewer nodes
	Regions  *[]string // where the replicas may be; nil keeps the regions, and an empty list means anywhere
}

// replicasDefault is the default number of a stream's replicas.
const replicasDefault = 3

// Place returns the members that d should have in its regions, sorted.
func (s *Snapshot) Place(d Desc, to Placement, v View) (members []replication.NodeID, err error) {
	if err := s.checkRegions(d.Regions); err != nil {
		return nil, err
	}
	if to.Members != nil {
		return s.named(d, to)
	}
	return s.chosen(d, to, v)
}

// LacksRegion reports whether no node is in a region.
func (s *Snapshot) LacksRegion(region string) bool {
	return !slices.ContainsFunc(s.nodes, func(n stateNode) bool { return n.Region == region && n.state != NodeDropped })
}

// checkRegions returns an error if a region has no nodes.
func (s *Snapshot) checkRegions(regions []string) error {
	for i, r := range regions {
		switch {
		case s.LacksRegion(r):
			return Invalid(fmt.Sprintf("There is no node in region %q.", r), s.regionsHint())
		case slices.Contains(regions[:i], r):
			return Invalid(fmt.Sprintf("Region %q is named twice.", r), "")
		}
	}
	return nil
}

// named returns the nodes that a statement names.
func (s *Snapshot) named(d Desc, to Placement) ([]replication.NodeID, error) {
	if len(to.Members) == 0 || to.Replicas != 0 && to.Replicas != len(to.Members) {
		return nil, Invalid(fmt.Sprintf("There %s %s, and replicas is %d.",
			plural.Form(len(to.Members), "is", "are"), plural.Count(len(to.Members), "member", "members"), to.Replicas),
			"Give one of the two options only.")
	}
	var members []replication.NodeID
	for _, name := range to.Members {
		n, ok := s.Node(name)
		switch {
		case !ok:
			return nil, Invalid(fmt.Sprintf("There is no node %q.", name), s.NodesHint())
		case s.StateOf(n.ID) != NodeActive:
			return nil, Invalid(fmt.Sprintf("Node %q is %v, and takes no new replicas.", name, s.StateOf(n.ID)), s.NodesHint())
		case slices.Contains(members, n.ID):
			return nil, Invalid(fmt.Sprintf("Node %q is named twice.", name), "Each member holds one replica.")
		case !d.within(n.Region):
			return nil, Invalid(fmt.Sprintf("Node %q is not in the regions of the stream, %s.", name, strings.Join(d.Regions, ", ")),
				"Name other nodes, or give other regions in the same statement.")
		}
		members = append(members, n.ID)
	}
	slices.Sort(members)
	return members, nil
}

// chosen lets the topology choose the members of d. If the statement gives a number of replicas and there are too few
// active nodes, chosen fails. With the default number it does not fail, but uses drained nodes as well.
func (s *Snapshot) chosen(d Desc, to Placement, v View) ([]replication.NodeID, error) {
	replicas := cmp.Or(to.Replicas, len(d.Config.Members))
	byDefault := replicas == 0 || to.Reset
	v.needy, v.drained = true, byDefault
	t := s.topology(v)
	usable := t.usable(&d)
	if byDefault {
		if usable == 1 { // count absent nodes too: waiting for one is better than a single replica
			v.Away = nil
			t = s.topology(v)
			usable = t.usable(&d)
		}
		// Members that have left the stream's regions are not usable, but the stream must not shrink for that.
		replicas = min(replicasDefault, max(usable, len(Except(d.Config.Members, s.dropped))))
	}
	if replicas < 1 || replicas > usable {
		where := ""
		if len(d.Regions) > 0 {
			where = " in " + strings.Join(d.Regions, ", ")
		}
		return nil, Invalid(fmt.Sprintf("%s, and %d%s can take them.",
			plural.Count(replicas, "replica needs a node", "replicas need as many nodes"), usable, where), s.NodesHint())
	}
	// A statement never fails for lack of room, so the shortage is ignored.
	members, _ := t.place(request{Desc: &d, replicas: replicas, margin: growthMargin})
	return members, nil
}

// NodesHint returns a hint for an error, which lists the active nodes.
func (s *Snapshot) NodesHint() string {
	var names []string
	for _, n := range s.nodes {
		if n.state == NodeActive {
			names = append(names, n.Name)
		}
	}
	return fmt.Sprintf("The active nodes are %s.", cmp.Or(strings.Join(names, ", "), "none"))
}

// regionsHint returns a hint for an error, which lists the regions that have nodes.
func (s *Snapshot) regionsHint() string {
	var names []string
	for _, n := range s.nodes {
		if n.Region != "" && n.state != NodeDropped && !slices.Contains(names, n.Region) {
			names = append(names, n.Region)
		}
	}
	if names == nil {
		return "No node has a region: start the nodes with --region."
	}
	slices.Sort(names)
	return fmt.Sprintf("The regions are %s.", strings.Join(names, ", "))
}
