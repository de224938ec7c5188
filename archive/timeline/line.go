package timeline

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
)

// Line is a timeline with its ancestors. The zero value is timeline 0.
type Line struct {
	Timelines []state.Timeline // the oldest first, without timeline 0
	ranks     map[ID]int       // the index in Timelines, plus 1
	adopted   int              // the rank of the last adopted timeline
}

// Line returns the line that ends with a timeline.
func (t Tree) Line(id ID) Line {
	l := Line{ranks: make(map[ID]int)}
	for next, ok := t.timelines[id]; ok && !l.Has(next.ID); next, ok = t.timelines[next.Parent] {
		l.Timelines, l.ranks[next.ID] = append(l.Timelines, next), 1
	}
	slices.Reverse(l.Timelines)
	for i, own := range l.Timelines {
		l.ranks[own.ID] = i + 1
		if t.Was(Adopted, own.ID) {
			l.adopted = i + 1
		}
	}
	return l
}

// Last returns the timeline with which the line ends.
func (l Line) Last() ID {
	if len(l.Timelines) == 0 {
		return 0
	}
	return l.Timelines[len(l.Timelines)-1].ID
}

// Has reports whether a timeline is on the line.
func (l Line) Has(id ID) bool { return id == 0 || l.ranks[id] > 0 }

// Rank orders the timelines of the line. A record of a later timeline replaces the records of earlier timelines.
func (l Line) Rank(id ID) int { return l.ranks[id] }

// From lists timeline id, followed by the later timelines of the line.
func (l Line) From(id ID) []ID {
	ids := []ID{id}
	for _, later := range l.Timelines[l.Rank(id):] {
		ids = append(ids, later.ID)
	}
	return ids
}

// Includes reports whether a record belongs to the line.
func (l Line) Includes(id ID, revision uint64) bool {
	return id == l.Last() || l.Has(id) && revision <= l.Timelines[l.Rank(id)].Fork
}

// IsConfirmed reports whether timeline id, or a later timeline of the line, was adopted. If none was, timeline id may
// belong to a clone.
func (l Line) IsConfirmed(id ID) bool { return l.adopted > 0 && l.Rank(id) <= l.adopted }
