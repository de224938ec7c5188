package replication

import "time"

// A round waits for two syncs: that of the promises, and that of Begin. A replica says nothing about either until it is
// durable, so a slow disk looks like a lost message or a dead node. But a replica answers a Probe at once. So a round that
// has to wait probes the replicas that owe it an answer. While a majority says that it is storing the round's term:
//
//   - the claim keeps other claims away from the replicas that have promised already
//   - a ClaimNoWait claim does not fail, and a release does not give up
//   - the timeouts of the claim's owner begin again (Writer.Moved)

const (
	// storeTimeout is how long a sync may take before the disk counts as hung instead of merely slow.
	storeTimeout = 5 * time.Second
	// futileRounds is how many rounds of a claim may fail before a further one no longer counts as progress.
	futileRounds = 4
)

// The type owing holds what a round has learned by probing a replica whose Promise, or whose answer to Begin, is
// outstanding.
type owing struct {
	probed      bool
	heardAt     Time // when the replica last answered a Probe
	stores      bool // that answer showed that the replica was storing the round's term
	awaitsLease Time // until when the replica waits for the lease of the writer that this claim fenced
}

// hasStored reports whether p has done its part of the round's current step.
func (w *Writer) hasStored(p *peer) bool {
	if w.round.step == stepBeginning {
		return p.following && p.flush+1 >= w.start
	}
	return p.promise != nil
}

// probeOwing probes the replicas for which the round waits.
func (w *Writer) probeOwing(now Time, out *Output) {
	for i := range w.peers {
		if p := &w.peers[i]; !w.hasStored(p) && (now >= p.owing.awaitsLease || !w.hopes(now, p)) {
			p.owing.probed = true
			w.send(p, Probe{}, out)
		}
	}
}

// heardStoring handles the answer to a Probe that probeOwing sent.
func (w *Writer) heardStoring(now Time, p *peer, m Status) {
	if !p.owing.probed {
		return
	}
	p.owing = owing{probed: true, heardAt: now}
	if m.Claim != w.cfg.Claim || m.Promised != w.term {
		return
	}
	forces := w.round.step == stepPreparing && w.cfg.Mode == ClaimForce && w.phase == Claiming
	if lease := m.Remaining - w.pace.Stretch(claimHoldOff); forces && lease > 0 {
		p.owing.awaitsLease = now.Add(lease)
		return
	}
	p.owing.stores = true
	if w.isStoring(now) {
		w.worked(now)
	}
}

// isStoring reports whether the round is waiting only for disks, and has waited less than storeTimeout.
func (w *Writer) isStoring(now Time) bool {
	helps := func(p *peer) bool {
		if w.hasStored(p) {
			return p.refused == 0 && !p.unreadable
		}
		return p.owing.stores && now < p.owing.heardAt.Add(w.pace.Stretch(claimHoldOff))
	}
	return (w.round.step == stepPreparing || w.round.step == stepBeginning) &&
		now < max(w.round.asked, w.startAt).Add(storeTimeout) && w.majority(helps)
}

// worked records that a round has completed a step, or that a majority is storing the writes of a step, although the
// writer has no result yet. The owner's timeouts start again. Otherwise a timeout that is shorter than a whole round
// would end every claim, and claims with equal timeouts would collide, start again together, and collide again.
func (w *Writer) worked(now Time) {
	switch {
	case w.round.prepares > futileRounds:
	case w.phase == Claiming:
		w.round.workedAt = now
	case w.phase == Releasing:
		w.closeBy = max(w.closeBy, now.Add(w.pace.Stretch(releaseTimeout)))
	}
}
