package pgfront

import (
	"errors"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// This file decides under which labels the work of sessions is counted.

// countAppend counts the outcome of an append that has started.
func countAppend(m *meter, stream string, r engine.AppendResult) {
	if r.Err == nil {
		m.appended(stream, int(r.Last-r.First+1), r.Bytes, r.Took)
	} else {
		countFailedAppend(m.node, r.Err)
	}
}

// countSharedAppend is countAppend for a shared stream. Rows that ON CONFLICT has skipped do not count.
func countSharedAppend(m *meter, req sequencer.Request, r sequencer.Result, took time.Duration) {
	if r.Err != nil || req.DryRun {
		countFailedAppend(m.node, r.Err)
		return
	}
	entries, bytes := 0, 0
	for i, row := range req.Rows {
		if i >= len(r.Versions) || r.Versions[i] != 0 {
			entries, bytes = entries+1, bytes+len(row)
		}
	}
	m.appended(req.Name, entries, bytes, took)
}

// countFailedAppend counts an append that has ended with err, unless that is nil or a cancellation.
func countFailedAppend(m *metrics.Meters, err error) {
	if err == nil {
		return
	}
	switch kind := engine.KindOf(err); {
	case kind == engine.KindUnknown:
		m.AppendFailed(metrics.AppendUnknown)
	case kind == engine.KindCancelled, kind == engine.KindShuttingDown, byRequest(err), errors.Is(err, errShutdown):
	case kind == engine.KindNoQuorum, pgerror.HasCode(err, errNoOverview.Code, errStatementTimeout.Code):
		m.AppendFailed(metrics.AppendUnavailable)
	case kind == engine.KindDiskFull:
		m.AppendFailed(metrics.AppendDiskFull)
	case kind == engine.KindFenced:
		m.AppendFailed(metrics.AppendFenced)
	default:
		m.AppendFailed(metrics.AppendRejected)
	}
}

// byRequest reports whether the client or an operator has cancelled a statement. A timeout has the same SQLSTATE.
func byRequest(err error) bool {
	told, ok := errors.AsType[*pgerror.Error](err)
	return ok && told.Code == errCancelled.Code && told.Message == errCancelled.Message
}

// countError is explain for an error that is about to be sent.
func (s *Server) countError(err error) *pgerror.Error {
	told := s.explain(err)
	if !byRequest(told) {
		s.cfg.Metrics.Failed(told.Code)
	}
	return told
}

// countRefusal counts a login that has failed, unless the client has only gone away.
func (s *Server) countRefusal(err error) {
	told, ok := errors.AsType[*pgerror.Error](err)
	switch {
	case !ok:
	case told.Code == pgerrcode.TooManyConnections:
		s.cfg.Metrics.Refused(metrics.RefusedLimit)
	case pgerrcode.IsInvalidAuthorizationSpecification(told.Code):
		s.cfg.Metrics.Refused(metrics.RefusedAuthentication)
	case pgerrcode.IsOperatorIntervention(told.Code):
		s.cfg.Metrics.Refused(metrics.RefusedUnavailable)
	default:
		s.cfg.Metrics.Refused(metrics.RefusedOther)
	}
}

func outcomeOfClaim(err error) metrics.ClaimOutcome {
	switch {
	case err == nil:
		return metrics.ClaimWon
	case engine.KindOf(err) == engine.KindHeld, pgerror.HasCode(err, pgerrcode.LockNotAvailable):
		return metrics.ClaimHeld
	case engine.KindOf(err) == engine.KindCancelled, pgerror.HasCode(err, errCancelled.Code, errShutdown.Code):
		return metrics.ClaimCancelled
	}
	return metrics.ClaimFailed
}

// endOfClaim says why c has ended. revoked is the result of whilePermitted.
func endOfClaim(c *claim, revoked error) metrics.ClaimEnd {
	switch kind := engine.KindOf(c.Err()); {
	case kind == engine.KindNoStream, engine.KindOf(revoked) == engine.KindNoStream:
		return metrics.EndDropped
	case revoked != nil:
		return metrics.EndRevoked
	case kind == engine.KindFenced:
		return metrics.EndFenced
	case c.Exit() == claiming.Released:
		return metrics.EndReleased
	}
	return metrics.EndAbandoned
}

// timeStatement records how long a portal has run. One that follows a stream runs as long as its client likes.
func (s *session) timeStatement(p *portal, took time.Duration) {
	if !s.followed && s.followers == 0 {
		s.server.cfg.Metrics.Ran(kindForMetrics(p.prepared), took)
	}
	s.followed = false
}

func kindForMetrics(p *prepared) metrics.StatementKind {
	switch p.plan.(type) {
	case *selectPlan, *fetchPlan:
		return metrics.StatementSelect
	case *copyPlan:
		return metrics.StatementCopy
	}
	switch p.stmt.(type) {
	case *sql.Insert:
		return metrics.StatementInsert
	case *sql.Commit:
		return metrics.StatementCommit
	case *sql.ClaimStream:
		return metrics.StatementClaim
	}
	if p.kind.has(writes) && p.kind.has(audited) {
		return metrics.StatementDDL
	}
	return metrics.StatementOther
}

// SessionStates counts the sessions of this node by their state in walle.sessions.
func (s *Server) SessionStates() map[string]int {
	states := map[string]int{"active": 0, "idle": 0, "idle in transaction": 0, "idle in transaction (aborted)": 0}
	for _, session := range s.sessionsNow() {
		states[session.life.seen().state]++
	}
	return states
}
