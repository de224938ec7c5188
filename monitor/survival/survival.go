// Package survival says what the loss of each host, zone and region would do to a cluster: which streams would stop, and
// whether the others could get their copies back. It is behind walle.survival.
//
// A node computes the answers (Assess), with the planner's own forecast of the repair. walle status and the console read
// them in SQL, and put them into words (Summarize). They never change the cluster's verdict.
package survival

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Kind is a kind of failure domain: a set of nodes that may fail together.
type Kind string

const (
	Host   Kind = "host"
	Zone   Kind = "zone"
	Region Kind = "region"
)

var kinds = []Kind{Host, Zone, Region}

// Repair says whether the streams that survive a loss would get all their copies back. Scripts depend on these values.
type Repair string

const (
	Possible   Repair = "possible"
	NoRoom     Repair = "no_room"
	NoNode     Repair = "no_node"     // a stream has a replica on every remaining node that it may use
	NoMajority Repair = "no_majority" // the catalog stops, and no replica can move without it
	Unknown    Repair = "unknown"     // a remaining node has not told its free space
)

// Loss is what the loss of one failure domain would do, in addition to the nodes that are down now.
type Loss struct {
	Kind         Kind
	Name         string // "" for the nodes that lack this label
	Nodes        []string
	Stopped      int      // the streams and consumers that would have no majority
	Examples     []string // the first of them
	StopsCatalog bool
	Repair       Repair
	MissingBytes uint64 // with NoRoom
}

const maxExamples = 3

// Assess returns the Loss of each host, zone and region, in that order. A kind that no node has a label for is left out.
func Assess(ctx context.Context, s *state.Snapshot, v state.View) ([]Loss, error) {
	var losses []Loss
	for _, kind := range kinds {
		domains := kind.domains(s)
		if len(domains) == 1 && domains[""] != nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(domains)) {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			loss := Loss{Kind: kind, Name: name}
			var lost []replication.NodeID
			for _, n := range domains[name] {
				loss.Nodes, lost = append(loss.Nodes, n.Name), append(lost, n.ID)
			}
			loss.countStopped(s, v, lost)
			loss.forecastRepair(s, v, lost)
			losses = append(losses, loss)
		}
	}
	return losses, nil
}

// domains groups the nodes by their label of this kind. A host counts as one even if its nodes name different zones,
// because they fail together whatever they say.
func (k Kind) domains(s *state.Snapshot) map[string][]state.Node {
	domains := make(map[string][]state.Node)
	for _, n := range located(s) {
		name := n.Region
		switch {
		case k == Host:
			name = n.HostName()
		case k == Zone && n.Zone == "":
			name = ""
		case k == Zone:
			name = zoneOf(n)
		}
		domains[name] = append(domains[name], n)
	}
	return domains
}

// located lists the nodes that belong to the cluster, and have said where they are.
func located(s *state.Snapshot) []state.Node {
	return slices.DeleteFunc(s.Located(), func(n state.Node) bool { return s.StateOf(n.ID) == state.NodeDropped || n.Newest == 0 })
}

// zoneOf names a node's zone together with its region, since regions may use the same names for their zones.
func zoneOf(n state.Node) string { return strings.Trim(n.Region+"/"+n.Zone, "/") }

func (l *Loss) countStopped(s *state.Snapshot, v state.View, lost []replication.NodeID) {
	remains := make(map[replication.NodeID]bool)
	for _, n := range s.Remaining() {
		remains[n] = !slices.Contains(lost, n) && (v.Down == nil || !v.Down(n))
	}
	stops := func(c replication.Configuration) bool {
		return !c.Majority(func(n replication.NodeID) bool { return remains[n] })
	}
	l.StopsCatalog = stops(s.System())
	for i, n := range lost {
		for d := range s.Held(n) {
			if d.ID == replication.SystemStream || !stops(d.Config) || slices.ContainsFunc(lost[:i], d.Config.Has) {
				continue
			}
			l.Stopped++
			if len(l.Examples) < maxExamples {
				l.Examples = append(l.Examples, d.Label())
			}
		}
	}
}

func (l *Loss) forecastRepair(s *state.Snapshot, v state.View, lost []replication.NodeID) {
	if l.StopsCatalog {
		l.Repair = NoMajority
		return
	}
	unmeasured := func(n replication.NodeID) bool {
		return !slices.Contains(lost, n) && (v.Down == nil || !v.Down(n)) && (v.Sizes == nil || v.Sizes.Disks[n].Total == 0)
	}
	switch f := s.AfterLoss(v, lost); {
	case len(f.NoRoom) > 0:
		l.Repair, l.MissingBytes = NoRoom, f.Missing
	case len(f.NoNode) > 0:
		l.Repair = NoNode
	case slices.ContainsFunc(s.Remaining(), unmeasured):
		l.Repair = Unknown
	default:
		l.Repair = Possible
	}
}
