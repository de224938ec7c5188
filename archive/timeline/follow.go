package timeline

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// Ends lists the timelines with which a history may end, given that the history has reached revision on timeline
// from. There is at least one. A restore knows nothing about the history, and so passes timeline 0 and revision 0.
func (t Tree) Ends(from ID, revision uint64) []ID {
	own, children := t.Line(from), make(map[ID][]state.Timeline)
	var orphans []ID // timelines whose parent's file is lost; each may descend from any timeline
	for _, id := range slices.Sorted(maps.Keys(t.timelines)) {
		switch child := t.timelines[id]; {
		case own.Has(id), child.Parent == from && child.Fork < revision: // the history has passed that fork
		case t.Has(child.Parent):
			children[child.Parent] = append(children[child.Parent], child)
		default:
			orphans = append(orphans, id)
		}
	}
	search := search{t, children, t.Was(Abandoned, from)}
	ends, _ := search.below(from)
	if orphans != nil && t.reach[0] == 0 && slices.Equal(ends, []ID{0}) { // timeline 0 was never at this location
		ends = nil
	}
	for _, id := range orphans {
		more, _ := search.below(id)
		ends = append(ends, more...)
	}
	if ends == nil {
		return []ID{from}
	}
	return ends
}

type search struct {
	Tree
	children      map[ID][]state.Timeline
	withAbandoned bool // the search has begun on an abandoned timeline
}

// below returns the possible ends of the history among timeline id and its descendants. It also reports whether an
// adoption lies on the way to one of those ends. An adoption gives up whatever its ancestors wrote after the fork.
func (s search) below(id ID) (ends []ID, adopted bool) {
	continued := false
	for _, child := range s.children[id] {
		if later, adoption := s.below(child.ID); later != nil {
			ends, adopted = append(ends, later...), adopted || adoption
			continued = continued || adoption || !s.hasGoneOn(child)
		}
	}
	if !continued && (s.withAbandoned || !s.Was(Abandoned, id)) {
		ends = append(ends, id)
	}
	return ends, adopted || s.Was(Adopted, id)
}

// Missed returns the timelines that a recovered catalog has missed between from, its own timeline, and to. ok is false
// if to does not descend from the catalog's timeline.
func (t Tree) Missed(from, to ID) (missed state.Missed, ok bool) {
	line := t.Line(to)
	missed = state.Missed{Line: line.Timelines[line.Rank(from):], Reach: t.reach[to]}
	if len(missed.Line) > 0 && !t.Has(missed.Line[0].Parent) {
		missed.Line[0].Parent, missed.Line[0].Fork = from, t.reach[from]
		return missed, true
	}
	return missed, t.Has(to) && line.Has(from)
}

// MayBeClone reports whether any timeline after LastConfirmed(from, to), up to and including to, has written records.
// No adoption confirms those records, so a clone may have written them.
func (t Tree) MayBeClone(from, to ID) bool {
	return slices.ContainsFunc(t.Line(to).From(t.LastConfirmed(from, to))[1:], func(later ID) bool { return t.reach[later] > 0 })
}

// LastConfirmed returns the last timeline that certainly does not belong to a clone. It searches the line of to, back
// to its ancestor from, and returns from if no later timeline was adopted.
func (t Tree) LastConfirmed(from, to ID) ID {
	if line := t.Line(to); line.adopted > line.Rank(from) {
		return line.Timelines[line.adopted-1].ID
	}
	return from
}

// Describe lists timelines for an operator who has to choose one.
func (t Tree) Describe(ids ...ID) string {
	var list []string
	for _, id := range ids {
		text := id.String()
		if began := t.timelines[id].Began; began > 0 {
			standing := "unconfirmed"
			if t.Was(Adopted, id) {
				standing = "adopted"
			}
			text += fmt.Sprintf(" (%s, begun at %s)", standing, time.UnixMicro(began).UTC().Format(time.RFC3339))
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}
