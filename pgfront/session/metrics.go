package session

import (
	"errors"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// This file decides under which labels the work of sessions is counted.

// countAppend counts the outcome of an append that has started.
func countAppend(m *Meter, stream string, r engine.AppendResult) {
	if r.Err == nil {
		m.appended(stream, int(r.Last-r.First+1), r.Bytes, r.Took)
	} else {
		countFailedAppend(m.node, r.Err)
	}
}

// countSharedAppend is countAppend for a shared stream. Rows that ON CONFLICT has skipped do not count.
func countSharedAppend(m *Meter, stream string, req sequencer.Request, r sequencer.Result, took time.Duration) {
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
	m.appended(stream, entries, bytes, took)
}

// countFailedAppend counts an append that has ended with err, unless err is nil or a cancellation.
func countFailedAppend(m *metrics.Meters, err error) {
	if err == nil {
		return
	}
	switch kind := engine.KindOf(err); {
	case kind == engine.KindUnknown:
		m.AppendFailed(metrics.AppendUnknown)
	case kind == engine.KindCancelled, kind == engine.KindShuttingDown, failure.ByRequest(err), errors.Is(err, failure.ErrShutdown):
	case kind == engine.KindNoQuorum, pgerror.HasCode(err, failure.ErrNoOverview.Code, failure.ErrStatementTimeout.Code):
		m.AppendFailed(metrics.AppendUnavailable)
	case kind == engine.KindDiskFull:
		m.AppendFailed(metrics.AppendDiskFull)
	case kind == engine.KindFenced:
		m.AppendFailed(metrics.AppendFenced)
	default:
		m.AppendFailed(metrics.AppendRejected)
	}
}

// countError converts an error with Explain, and counts it in the metrics. It is for errors that are about to be
// sent.
func (n *Node) countError(err error) *pgerror.Error {
	told := n.Explain(err)
	if !failure.ByRequest(told) {
		n.cfg.Metrics.Failed(told.Code)
	}
	return told
}

// endOfClaim returns why c has ended. The parameter revoked is the permission error that ended it, or nil.
func endOfClaim(c *Claim, revoked error) metrics.ClaimEnd {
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

// TimeStatement records how long a statement has run. It skips statements that follow a stream, since the client
// decides how long those run.
func (s Driver) TimeStatement(kind metrics.StatementKind, took time.Duration) {
	if !s.followed && s.followers == 0 {
		s.node.cfg.Metrics.Ran(kind, took)
	}
	s.followed = false
}
