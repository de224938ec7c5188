package state

import (
	"fmt"
	"slices"
)

// TimelineID is a random number that identifies a Timeline. Timeline 0 covers everything that was archived before
// Version8.
type TimelineID uint64

func (id TimelineID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Timeline is a stretch of the cluster's history. Package archive/timeline explains it.
type Timeline struct {
	ID, Parent TimelineID
	Fork       uint64 // the parent's records up to this revision belong to the timeline too
	Began      int64  // in µs since 1970; only for operators
}

// Timelines is what the catalog knows about the cluster's own timelines.
type Timelines struct {
	Line  []Timeline // the most recent timelines, oldest first
	Phase TimelinePhase
	// Reach is the highest revision for which records may be written. Only a node that may write to the current
	// timeline raises it. A clone of the cluster may not write to the original's timeline, so its Reach stays at the
	// revision at which it was cloned. That revision becomes the Fork of the clone's first timeline.
	Reach uint64
	// Missed is set during a recovery of the catalog. Its timelines are appended to Line when the next timeline is
	// proposed.
	Missed Missed
	// Contradicted says that a survivor's entries differ from those of the history in Missed. Missed is then ignored,
	// and the next timeline branches off where the recovered catalog ended.
	Contradicted bool
}

// TimelinePhase is the state of the last timeline. The numbers are part of the format.
//
// Starting a timeline takes two entries: one proposes it, and one begins it. One entry is not enough: a recovery may
// commit an entry that only the surviving node had, while the other nodes went on without it. The second entry proves
// that the first was committed in the normal way.
type TimelinePhase uint8

const (
	TimelineEnded TimelinePhase = iota // a recovery of the catalog has ended it, or there is no timeline yet
	TimelineProposed
	TimelineBegun
)

// Missed describes the timelines that followed the last change that a recovered catalog has.
type Missed struct {
	Choice Choice
	Line   []Timeline
	Reach  uint64 // the last revision on the last timeline
}

// Choice says how a recovery has chosen its timeline. The numbers are part of the format.
type Choice uint8

const (
	Unchosen Choice = iota
	Evident         // the archive left no doubt
	Named           // an operator has named it
	Forced          // an operator has named it, and gives up what is missing or in doubt
)

// timelinesKept limits Timelines.Line. The archive has the earlier ones.
const timelinesKept = 256

// Current returns the last timeline.
func (t *Timelines) Current() TimelineID {
	if len(t.Line) == 0 {
		return 0
	}
	return t.Line[len(t.Line)-1].ID
}

// MayBeginTimeline reports whether a timeline can be proposed now. A recovery first has to find its parent.
func (s *Snapshot) MayBeginTimeline() bool {
	_, recovering := s.AwaitsRemaining()
	return s.cluster >= Version8 && !recovering
}

func (f *Fold) proposeTimeline(next Timeline) {
	t := &f.now.archive.Timelines
	if t.Line == nil && t.Missed.Choice == Unchosen { // Reach was not recorded for timeline 0
		t.Reach = f.now.Revision()
		for d := range f.now.Archived() {
			t.Reach = max(t.Reach, d.Archived.Revision)
		}
	}
	if !t.Contradicted {
		t.Line, t.Reach = slices.Concat(t.Line, t.Missed.Line), max(t.Reach, t.Missed.Reach)
	}
	next.Parent, next.Fork = t.Current(), t.Reach
	kept := t.Line[max(0, len(t.Line)+1-timelinesKept):]
	*t = Timelines{Line: append(slices.Clip(kept), next), Phase: TimelineProposed, Reach: t.Reach}
	if f.now.archive.Rival != "" { // another rival may have replaced the records again
		f.reviseContested()
	}
}

// advance lets the records up to a revision be written.
func (t *Timelines) advance(revision uint64) {
	if t.Phase == TimelineBegun {
		t.Reach = max(t.Reach, revision)
	}
}

// end ends the current timeline, or removes it if it was only proposed. A recovery of the catalog calls it.
func (t *Timelines) end() {
	if t.Phase == TimelineProposed {
		t.Line = slices.Concat(t.Line[:len(t.Line)-1])
	}
	t.Phase, t.Missed = TimelineEnded, Missed{}
}

// admitsTimeline reports whether a change of the timelines fits the current state.
func (s *Snapshot) admitsTimeline(c *ArchiveChanged) bool {
	t := &s.archive.Timelines
	_, recovering := s.AwaitsRemaining()
	switch c.Action {
	case ProposeTimeline:
		return s.MayBeginTimeline() && c.Timeline.Parent == t.Current()
	case FollowTimeline:
		return recovering && c.Timeline.ID == t.Current() && c.Location.ID == s.archive.Newest && c.Missed.Choice > t.Missed.Choice
	case AdvanceTimeline:
		return t.Phase == TimelineBegun && c.Timeline.ID == t.Current()
	}
	return t.Phase == TimelineProposed && c.Timeline.ID == t.Current()
}

func (c *coder) timelines(t *Timelines) {
	repeated(c, &t.Line, 18, c.timeline)
	fixed8(c, &t.Phase)
	uvarint(c, &t.Reach)
	c.missed(&t.Missed)
	c.bool(&t.Contradicted)
}

func (c *coder) missed(m *Missed) {
	fixed8(c, &m.Choice)
	repeated(c, &m.Line, 18, c.timeline)
	uvarint(c, &m.Reach)
}

func (c *coder) timeline(t *Timeline) {
	fixed64(c, &t.ID)
	fixed64(c, &t.Parent)
	uvarint(c, &t.Fork)
	uvarint(c, &t.Began)
}
