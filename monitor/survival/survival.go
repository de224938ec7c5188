// Package survival says what the loss of each host, zone and region would do to a cluster: which streams would stop,
// and whether the remaining streams could get their copies back. It is behind walle.survival.
//
// A node computes the answers (Assess), with the placement planner's own forecast of the repair. walle status and the
// console read the answers in SQL, and put them into words (Summarize). The answers never change the status that
// walle.health reports.
//
// To test it: go test ./monitor/survival
package survival

import (
	"context"
	"iter"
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
	Unknown    Repair = "unknown"     // a remaining node has not reported its free space
)

// Loss is what the loss of one failure domain would do, in addition to the members that do not work now.
type Loss struct {
	Kind         Kind
	Name         string // "" for the nodes that lack this label
	Nodes        []string
	Stopped      int      // the streams and consumers that would have no majority
	Examples     []string // the names of the first few stopped streams
	StopsCatalog bool
	Repair       Repair
	MissingBytes uint64 // the space that is lacking, if Repair is NoRoom
}

const maxExamples = 3

// Members is what the nodes have said about themselves. health.Members implements it.
type Members interface {
	Snapshot() *state.Snapshot
	Works(replication.NodeID, replication.StreamID) bool
	Kernel(replication.NodeID) string
}

// Assess returns the Loss of each host, zone and region, in that order. It leaves out a kind of domain if no node has a
// label of that kind.
func Assess(ctx context.Context, m Members, v state.View) ([]Loss, error) {
	var all []Loss
	for loss, lost := range eachLoss(m) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		loss.forecastRepair(m.Snapshot(), v, lost)
		all = append(all, loss)
	}
	return all, nil
}

// MostStopped returns how many streams the worst loss of each kind would stop. The catalog counts as one.
func MostStopped(m Members) map[Kind]int {
	most := make(map[Kind]int)
	for loss := range eachLoss(m) {
		if loss.StopsCatalog {
			loss.Stopped++
		}
		most[loss.Kind] = max(most[loss.Kind], loss.Stopped)
	}
	return most
}

// eachLoss yields each Loss with its nodes, and without its Repair.
func eachLoss(m Members) iter.Seq2[Loss, []replication.NodeID] {
	return func(yield func(Loss, []replication.NodeID) bool) {
		nodes := located(m.Snapshot())
		for _, kind := range kinds {
			domains := kind.domains(nodes)
			if len(domains) == 1 && domains[""] != nil {
				continue
			}
			for _, name := range slices.Sorted(maps.Keys(domains)) {
				loss, domain := Loss{Kind: kind, Name: name}, domains[name]
				if kind == Host {
					domain = sameMachine(m, domain, nodes)
				}
				var lost []replication.NodeID
				for _, n := range domain {
					loss.Nodes, lost = append(loss.Nodes, n.Name), append(lost, n.ID)
				}
				loss.countStopped(m, lost)
				if !yield(loss, lost) {
					return
				}
			}
		}
	}
}

// sameMachine returns the nodes of a host, and the nodes that run on the same kernel under other addresses, as
// containers do. Kernels are compared only between nodes whose hosts are guessed from their addresses. A host name that
// the operator has given is trusted as it is.
func sameMachine(m Members, host, all []state.Node) (nodes []state.Node) {
	for _, n := range all {
		failsWith := func(o state.Node) bool {
			guessed := n.Host == "" && o.Host == ""
			return n.ID == o.ID || (guessed && m.Kernel(n.ID) != "" && m.Kernel(n.ID) == m.Kernel(o.ID))
		}
		if slices.ContainsFunc(host, failsWith) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// domains groups the nodes by their label of this kind. A host counts as one even if its nodes name different zones,
// because they fail together whatever their labels say.
func (k Kind) domains(nodes []state.Node) map[string][]state.Node {
	domains := make(map[string][]state.Node)
	for _, n := range nodes {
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

func (l *Loss) countStopped(m Members, lost []replication.NodeID) {
	s := m.Snapshot()
	stops := func(id replication.StreamID, c replication.Configuration) bool {
		return !c.Majority(func(n replication.NodeID) bool { return !slices.Contains(lost, n) && m.Works(n, id) })
	}
	l.StopsCatalog = stops(replication.SystemStream, s.System())
	for i, n := range lost {
		for d := range s.Held(n) {
			if d.ID == replication.SystemStream || !stops(d.ID, d.Config) || slices.ContainsFunc(lost[:i], d.Config.Has) {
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
