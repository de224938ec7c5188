package timeline

import (
	"maps"
	"slices"

	"github.com/walle-log/walle/catalog/state"
)

// Standing says what a cluster may do at a location. Nodes exchange the numbers.
type Standing uint8

const (
	Unknown     Standing = iota // the node has not read its registration yet
	Foreign                     // the cluster only reads
	Unconfirmed                 // the cluster may be the original or a clone: it adds objects, and deletes none
	Owned
)

// String returns the name that walle.archive shows.
func (s Standing) String() string {
	return [...]string{Unknown: "unknown", Foreign: "foreign", Unconfirmed: "unconfirmed", Owned: "owned"}[s]
}

// Site is where a node runs. A copy of a node has all that the original has stored, so only its site can tell them
// apart. The two fields are only compared for equality, and an empty field never matches.
type Site struct {
	// Home names the node's address and its data directory. It survives a reboot, but a cloned machine in a network of
	// its own has the same Home.
	Home string
	// Mount names the directory as the running kernel knows it. No copy has the same Mount, but a reboot changes the
	// value.
	Mount string
}

// Registration is the site that a node has left in the archive, for its next start.
type Registration struct {
	Site
	Confirmed bool // the location was Owned
}

// Grants returns what a node at a site may conclude from its own registration.
func (r Registration) Grants(here Site) Standing {
	home, mount := r.Home != "" && r.Home == here.Home, r.Mount != "" && r.Mount == here.Mount
	switch {
	case home && mount && r.Confirmed:
		return Owned
	case home || mount:
		return Unconfirmed
	}
	return Foreign
}

// Rivals lists the timelines that hold a history that differs from the line own, except those that an operator has
// ruled out. A rival is either a timeline that is not on the line, or an ancestor that has kept writing after the
// fork.
func (t Tree) Rivals(own Line) (rivals []ID) {
	for _, id := range slices.Sorted(maps.Keys(t.timelines)) {
		if !own.Has(id) && !t.Was(Abandoned, id) {
			rivals = append(rivals, id)
		}
	}
	for _, child := range own.Timelines[own.adopted:] {
		if t.hasGoneOn(child) {
			rivals = append(rivals, child.Parent)
		}
	}
	return rivals
}

// IsForked reports whether a history that differs from the line own has ever written to the archive.
func (t Tree) IsForked(own Line) bool {
	return len(t.timelines) > len(own.Timelines) || slices.ContainsFunc(own.Timelines, t.hasGoneOn)
}

// Judge returns the standing of the cluster whose line is given by the parameter own. The parameter sites is the best
// standing that the registrations of its nodes grant. hadRival says that the cluster has found a rival before.
//
// A result of Owned is reliable only if all records were added to the tree, or if the cluster's timeline is already
// adopted.
func (t Tree) Judge(own Line, sites Standing, hadRival bool) Standing {
	if t.Was(Adopted, own.Last()) {
		sites = Owned
	}
	rivals := t.Rivals(own)
	switch {
	case t.isDeposed(own, rivals):
		return Foreign
	case rivals != nil || hadRival:
		return min(sites, Unconfirmed)
	}
	return sites
}

// isDeposed reports whether an operator has given the archive to another cluster.
func (t Tree) isDeposed(own Line, rivals []ID) bool {
	abandoned := func(each state.Timeline) bool { return t.Was(Abandoned, each.ID) }
	succeeds := func(rival ID) bool { return t.Was(Adopted, rival) && t.Line(rival).Has(own.Last()) }
	sinceAdoption := own.Timelines[max(own.adopted, 1)-1:]
	return slices.ContainsFunc(sinceAdoption, abandoned) || slices.ContainsFunc(rivals, succeeds)
}
