package state

// Phase is what a stream is waiting for. The package comment has a picture. A phase is derived from the Desc, and is
// not stored.
type Phase uint8

const (
	// PhaseStable means that the stream has the members that it should have, and needs no other copy.
	PhaseStable Phase = iota
	// PhaseMoving means that the members are changing from Config.Old to Config.Members. An append needs a majority
	// of both.
	PhaseMoving
	// PhaseBackfilling means that the new members form majorities on their own, but may still need entries from the
	// copies that Backfill lists.
	PhaseBackfilling
	// PhasePending means that the stream needs a move that is not under way: its PendingMove was reverted, or it has
	// fewer than Recovery.TargetReplicas. The planner starts that move when there are nodes for it.
	PhasePending
	// PhaseRecovering means that the stream has lost a majority, and is stopped while the remaining copies are
	// compared.
	PhaseRecovering
)

// Phase returns the phase of the stream. If several phases apply, the first case of the switch wins.
func (d Desc) Phase() Phase {
	switch {
	case d.IsRecovering():
		return PhaseRecovering
	case d.Config.Old != nil:
		return PhaseMoving
	case d.Backfill.Open:
		return PhaseBackfilling
	case d.PendingMove.Reverted || d.Recovery.TargetReplicas > len(d.Config.Members):
		return PhasePending
	}
	return PhaseStable
}
