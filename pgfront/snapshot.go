package pgfront

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/replication"
)

// snapshot is what one execution of a statement sees. A statement may read a stream many times, and a cursor may do so
// for hours: each read must find the same stream with the same rows.
type snapshot struct {
	buffered int   // rows that the transaction had when the statement began. Its own come after them
	empty    bool  // it is before all entries
	pins     *pins // of the transaction; nil if the statement reads what is committed
	views    map[dependency]*streamView
	pages    map[*streamPages]*streamPages // the execution's copy of each that is planned
}

func (s *session) newSnapshot() *snapshot {
	return &snapshot{buffered: len(s.tx.group.payloads), empty: s.tx.seesNothing, pins: s.tx.pinsFor(&s.settings)}
}

// View is relation.Snapshot's.
func (sn *snapshot) View(rel relation.Relation, growing bool) relation.Relation {
	if planned, ok := rel.(*streamPages); ok {
		return sn.pagesOf(planned, growing)
	}
	r, ok := rel.(*streamRelation)
	if !ok || sn == nil {
		return rel
	}
	key := dependency{name: r.desc.Name, id: r.desc.ID, schema: r.desc.Schema}
	if sn.views == nil {
		sn.views = make(map[dependency]*streamView)
	}
	if sn.views[key] == nil {
		sn.views[key] = &streamView{streamRelation: r, buffered: sn.buffered, growing: growing, pins: sn.pins}
		if sn.empty {
			sn.views[key].found = r // with a commit of 0
		}
	}
	return sn.views[key]
}

func (sn *snapshot) pagesOf(planned *streamPages, growing bool) *streamPages {
	if sn == nil || growing {
		return new(*planned)
	}
	if sn.pages == nil {
		sn.pages = make(map[*streamPages]*streamPages)
	}
	if sn.pages[planned] == nil {
		sn.pages[planned] = new(*planned)
	}
	return sn.pages[planned]
}

// streamView is a stream in a snapshot. Its first read decides which stream the name means, and where that ends.
type streamView struct {
	*streamRelation       // as it was planned
	buffered        int   // see snapshot
	growing         bool  // the end is not fixed: what a tail is joined with must keep up with it
	pins            *pins // see snapshot

	found  *streamRelation     // nil before the first read
	commit replication.EntryID // of that read
	first  replication.EntryID // of that read; 0 if it is not known
	reread bool                // there has been another read
	pin    *pin                // if the transaction decides the end

	warnedEvicted, warnedTrimmed bool
}

// now returns a view for a single read.
func (r *streamRelation) now() *streamView {
	return &streamView{streamRelation: r, buffered: len(r.session.tx.group.payloads)}
}

// extent is how much of a stream a read sees.
type extent struct {
	fixed    bool                // it ends at commit, and not at what is committed now
	commit   replication.EntryID // valid if fixed
	pin      *pin                // not nil if the first entry is fixed too
	buffered int                 // rows of the transaction
	trims    engine.TrimWatcher
}

// streamRead is one read of a stream. It returns the commit that it has found.
type streamRead func(*streamRelation, extent) (replication.EntryID, error)

// visit calls read with the stream and its extent. entries are those that it asks for.
func (v *streamView) visit(ctx context.Context, entries relation.Span, read streamRead) (err error) {
	if v.found == nil && v.pins != nil {
		if v.found, v.pin, err = v.pins.find(ctx, v.streamRelation, false); err != nil {
			return err
		}
		v.commit = v.pin.Commit
		if err := v.checkConfirmed(entries, v.pin.First); err != nil {
			return err
		}
	}
	if v.pin != nil {
		if err := v.pin.noteRead(entries, v.commit); err != nil {
			return err
		}
	}
	if v.found != nil {
		v.reread = true
		if err := v.readAgain(ctx, read); err != nil {
			return err
		}
		return v.checkTrim(entries)
	}
	var found *streamRelation
	err = v.named(ctx, func(r *streamRelation) (err error) {
		found = r
		v.commit, err = read(r, extent{buffered: v.buffered, trims: v})
		return err
	})
	if err != nil {
		return err
	}
	if v.session.settings.ReadsLocal() { // its bounds are those of one copy, and checkTrim compares what the node knows
		v.first = found.firstKnown()
	}
	v.found = found
	return v.checkConfirmed(entries, v.first)
}

// checkEvicted keeps a local read from taking evicted entries for trimmed ones. Without a lower bound it only warns,
// since such a read is how an operator rescues whatever a node has.
func (v *streamView) checkEvicted(ctx context.Context, r *streamRelation, entries relation.Span) error {
	if !r.session.settings.ReadsLocal() {
		return nil
	}
	local, err := r.bounds(ctx)
	if err != nil {
		return err
	}
	first := r.session.server.cfg.Engine.Tiers.First(r.desc.ID, local.First)
	evicted := entries.Intersect(relation.Span{From: int64(first), To: int64(local.First) - 1})
	const hint = "RESET read_consistency to read from the archive too, or read from entry_id %d on."
	switch {
	case evicted.Empty():
	case entries.From > 0:
		return &engine.Error{Op: "read", Stream: r.desc.ID, Kind: engine.KindNotHere, Entry: replication.EntryID(evicted.From),
			Hint: fmt.Sprintf(hint, local.First)}
	case !v.warnedEvicted:
		v.warnedEvicted = true
		return r.session.hazards.Check(hazard.ArchivedEntries, pgerror.Newf(pgerrcode.Warning,
			"entries %d to %d of stream \"%s\" are left out, because they are not on this node", evicted.From, evicted.To, r.desc.Name).
			WithHint(hint, local.First))
	}
	return nil
}

func (v *streamView) readAgain(ctx context.Context, read streamRead) error {
	r := v.found
	err := r.mayStill()
	if err == nil {
		err = r.ready(ctx, v.growing && r.linearizable())
	}
	within := extent{fixed: !v.growing, commit: v.commit, buffered: v.buffered, trims: v}
	if err == nil && within.fixed && v.pin != nil {
		within.pin, err = v.pin, v.pin.check(r.session)
	}
	if err == nil {
		_, err = read(r, within)
	}
	if engine.KindOf(err) == engine.KindNoStream {
		return &engine.Error{Op: "read", Name: r.desc.Name, Kind: engine.KindNoStream}
	}
	return err
}

// Scan is relation.Relation's.
func (v *streamView) Scan(ctx context.Context, spec relation.ScanSpec) (rows relation.Rows, err error) {
	if spec.Follow {
		v = v.now()
		v.growing = true
	} else if spec.Entries.Empty() || spec.Entries.To < 1 {
		return &rowList{}, nil
	}
	err = v.visit(ctx, spec.Entries, func(r *streamRelation, within extent) (commit replication.EntryID, err error) {
		if rows != nil {
			rows.Close() // of a stream that the name does not mean
		}
		if !spec.Follow || spec.Entries.From > 0 {
			if err := v.checkEvicted(ctx, r, spec.Entries); err != nil {
				return 0, err
			}
		}
		if spec.Follow {
			rows, err = r.follow(ctx, spec)
		} else {
			rows, commit, err = r.scan(ctx, spec, within)
		}
		return commit, err
	})
	if err != nil && rows != nil {
		return nil, errors.Join(err, rows.Close())
	}
	return rows, err
}

// CountRange is relation.RangeStats'.
func (v *streamView) CountRange(ctx context.Context, entries relation.Span) (c relation.RangeCount, err error) {
	err = v.visit(ctx, entries, func(r *streamRelation, within extent) (replication.EntryID, error) {
		if err := v.checkEvicted(ctx, r, entries); err != nil {
			return 0, err
		}
		b, err := r.bounds(ctx)
		if err != nil {
			return 0, err
		}
		v.Opened(b.First)
		if within.pin != nil { // entries that were trimmed since then still count
			b = within.pin.Bounds
			b.Commit = within.commit // a CLAIM may have moved the pin
		} else if within.fixed {
			b.Commit = min(b.Commit, within.commit)
		}
		c, err = r.countRange(entries, b, within.buffered)
		return b.Commit, err
	})
	return c, err
}
