package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/replication"
)

// recordEnd counts the end of a claim. If the claim was lost, it also logs and counts the cause. The parameter revoked
// is the permission error that ended the claim, or nil.
func (w *claimWatcher) recordEnd(revoked error) {
	c := w.claim
	end := endOfClaim(c, revoked)
	c.meters.ClaimEnded(end)
	cause, lost := w.causeOfLoss(end)
	if !lost {
		return
	}
	w.node.cfg.Engine.Status.NoteLoss(status.Loss{Stream: c.Stream(), Term: c.Term(), Cause: string(cause)})
	if lapsed := cause == metrics.LossNotRenewed || cause == metrics.LossNoMajority; !lapsed || c.Attempt().IsZero() {
		w.recordLoss(cause)
		return
	}
	w.running.Go(func() {
		if !w.hasMoved() {
			w.recordLoss(cause)
		}
	})
}

func (w *claimWatcher) recordLoss(cause metrics.ClaimLoss) {
	c := w.claim
	c.meters.ClaimLost(cause)
	w.node.cfg.Logger.Info("a session has lost its claim", "stream", c.Desc().Label(), "writer", c.writer,
		"term", uint64(c.Term()), "cause", string(cause), "token", !c.Attempt().IsZero())
}

// hasMoved asks the stream's members whether the claim has moved: the same program took its lease over in time, with a
// later claim attempt. A node that was frozen sees an expired lease and a disconnected client before it hears of that
// attempt, although the program was the leader the whole time.
func (w *claimWatcher) hasMoved() bool {
	c, cfg := w.claim, w.node.cfg
	if cfg.Catalog.Snapshot().ClusterVersion() < state.Version14 {
		return false
	}
	// A reign is one program's unbroken time as the leader, and may span several terms. The call has its own timeout.
	reigns, _ := cfg.Engine.Status.Reigns(context.Background(), c.Stream(), c.Desc().Config)
	return slices.ContainsFunc(reigns, func(r replication.Reign) bool { return r.FirstTerm <= c.Term() && c.Term() < r.LastTerm && r.Moves > 0 })
}

var lossByEnding = map[engine.Ending]metrics.ClaimLoss{
	engine.EndedByForce: metrics.LossForced, engine.EndedByRecovery: metrics.LossRecovery,
	engine.EndedUnrenewed: metrics.LossNotRenewed, engine.EndedUnanswered: metrics.LossNoMajority,
}

// causeOfLoss returns why the claim was lost. The result lost is false if the program has released the claim, or has
// replaced it with another claim.
func (w *claimWatcher) causeOfLoss(end metrics.ClaimEnd) (cause metrics.ClaimLoss, lost bool) {
	givenUp := end == metrics.EndReleased || (end == metrics.EndAbandoned && w.claim.Exit() == claiming.Replaced)
	switch ending := w.claim.Ending(); {
	case end == metrics.EndDropped:
		return metrics.LossDropped, !w.claim.dropping.Load()
	case end == metrics.EndRevoked:
		return metrics.LossRevoked, true
	case w.claim.Capped() != nil:
		return metrics.LossMaxLease, true
	case w.claim.reader != nil && w.claim.Verdict() == claiming.Restarted:
		return metrics.LossRestarted, true
	case ending == engine.EndedBySuccessor, givenUp && (ending == engine.EndedHere || ending == engine.EndedUnrenewed):
		return "", false
	case ending != engine.EndedHere:
		return lossByEnding[ending], true
	case w.node.IsDrained() || w.node.sessions.IsStopping():
		return metrics.LossNodeStopped, true
	}
	return metrics.LossSessionEnded, true
}
