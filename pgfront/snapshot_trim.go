package pgfront

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/replication"
)

// A snapshot does not hold off a trim. So a statement may see a trim without the appends before it, which may sum up what
// is gone. Without a pin that is a hazard and no error, because a long query over a stream with retention would never
// succeed.

// Opened implements engine.TrimWatcher.
func (v *streamView) Opened(first replication.EntryID) {
	if v.found == nil {
		v.first = first
	}
}

// Trimmed implements engine.TrimWatcher. A read that is not torn shows the stream as it is after the trim. That is
// wrong only beside something older: another read, or the transaction's rows, whose conflicts are decided already.
func (v *streamView) Trimmed(first replication.EntryID, torn bool) error {
	g := &v.session.tx.group
	if hasPending := v.buffered > 0 && g.shared != nil && g.desc().ID == v.desc.ID; torn || v.reread || hasPending {
		return v.warnTrimmed(first)
	}
	return nil
}

// checkTrim is called when a stream is read again. It warns if a trim has taken some of entries since the first read.
func (v *streamView) checkTrim(entries relation.Span) error {
	if v.first == 0 {
		return nil
	}
	if now := v.found.firstKnown(); now > v.first && entries.From < int64(now) {
		return v.warnTrimmed(now)
	}
	return nil
}

func (v *streamView) warnTrimmed(first replication.EntryID) error {
	if v.warnedTrimmed || v.growing {
		return nil
	}
	err := v.session.hazards.Check(hazard.TrimmedWhileRead, pgerror.Newf(pgerrcode.Warning,
		"stream \"%s\" was trimmed while the statement was reading it", v.desc.Name).
		WithDetail("The result may lack some entries below %d, and the appends since the statement began.", first).
		WithHint("Repeat the statement, or give entry_id a lower bound that trims do not reach. At REPEATABLE READ, this is an error.").
		WithFact("first_entry_id", uint64(first)))
	v.warnedTrimmed = err == nil
	return err
}

// checkConfirmed is called after the first read, which has found the stream to begin at first. It warns if this node
// has heard of that trim, but cannot ask a majority for the appends before it.
func (v *streamView) checkConfirmed(entries relation.Span, first replication.EntryID) error {
	if first <= 1 || entries.From >= int64(first) || v.growing || v.session.settings.ReadsLocal() ||
		v.session.server.cfg.Engine.Tiers.IsConfirmed(v.found.desc.ID, first) {
		return nil
	}
	return v.session.hazards.Check(hazard.UnconfirmedTrim, pgerror.Newf(pgerrcode.Warning,
		"stream \"%s\" was trimmed, and this node may lack entries that were appended before that", v.desc.Name).
		WithDetail("It has reached no majority of the replicas since the trim.").
		WithHint("Read on another node, or read from entry_id %d on.", first).WithFact("first_entry_id", uint64(first)))
}

// firstKnown is the lowest entry kept, as far as this node knows.
func (r *streamRelation) firstKnown() replication.EntryID {
	b, _ := r.session.server.cfg.Engine.Known(r.desc.ID)
	return b.First
}
