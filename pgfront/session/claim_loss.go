package session

import (
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/claiming"
)

// recordEnd counts the end of a claim. If that is a loss, it also logs and counts the cause. revoked is the error of
// the claim's permit, if that has ended it.
func (w *claimWatcher) recordEnd(revoked error) {
	c := w.claim
	end := endOfClaim(c, revoked)
	c.meters.ClaimEnded(end)
	if cause, lost := w.causeOfLoss(end); lost {
		c.meters.ClaimLost(cause)
		w.node.cfg.Logger.Info("a session has lost its claim", "stream", c.Desc().Label(), "writer", c.writer,
			"term", uint64(c.Term()), "cause", string(cause), "token", !c.Attempt().IsZero())
	}
}

var lossByEnding = map[engine.Ending]metrics.ClaimLoss{
	engine.EndedByForce: metrics.LossForced, engine.EndedByRecovery: metrics.LossRecovery,
	engine.EndedUnrenewed: metrics.LossNotRenewed, engine.EndedUnanswered: metrics.LossNoMajority,
}

// causeOfLoss returns false if the program has released the claim, or has replaced it by another.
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
