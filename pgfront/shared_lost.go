package pgfront

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// mayBeDoubtful reports whether the outcome of g may depend on abandoned entries. Only the session's goroutine can
// send the warning for that, so it has to wait for the outcome instead of leaving the reply to the outbox.
func (all *sharedStreams) mayBeDoubtful(g *group) bool {
	desc := g.desc()
	if _, keyed := desc.Schema.KeyIndex(); !keyed && !desc.Schema.HasFurtherKeys() {
		return false
	}
	now, _ := all.session.server.cfg.Catalog.Snapshot().StreamByID(desc.ID)
	return now.Lost() != nil && (len(g.rules) > 0 || g.mayBeRefused())
}

// judgeDoubt handles a result that depends on abandoned entries. A strict session gets an error instead; for any other,
// judgeDoubt leaves a warning for warnOfDoubt. Any goroutine may call it.
func (all *sharedStreams) judgeDoubt(r sequencer.Result, stream string, strict bool) sequencer.Result {
	reason := pgerror.Newf(pgerrcode.Warning, "a row cannot be checked against the abandoned entries of stream \"%s\"", stream).
		WithDetail("It is not known whether one of them had the same key and version.").
		WithHint("Unless the key is unique, a row without a version and without ON CONFLICT gets one that was never issued.")
	if strict {
		return sequencer.Result{AppendResult: engine.AppendResult{Err: all.session.hazards.Refuse(hazard.LostVersions, reason)}}
	}
	all.doubt.Store(all.session.hazards.Accept(hazard.LostVersions, reason))
	return r
}

// warnOfDoubt sends the warning that judgeDoubt has left, if any.
func (all *sharedStreams) warnOfDoubt() {
	if warning := all.doubt.Swap(nil); warning != nil {
		all.session.hazards.Session.Warn(warning)
	}
}
