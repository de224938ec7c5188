package reading

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// streamView is a stream as one execution of a statement sees it. All its reads go through its pin, which fixes the
// range of entries that they see.
type streamView struct {
	*Stream       // the stream as it was planned
	buffered int  // how many rows the transaction had when the statement began; the statement does not see later ones
	growing  bool // each read gets a new pin: see snapshot

	onlyFollowed bool // the statement needs the pin only to tell where a tail begins

	found   *Stream     // the stream that the name has turned out to mean
	pin     *engine.Pin // the pin of v.found; nil until that stream is pinned
	kept    *KeptPin    // nil unless the transaction keeps the pin
	failure error       // if set, every read fails with it

	tailPages uint64 // Reader.tailPages when a growing view was last pinned
}

// newView returns a view that has no pin yet. Outside a snapshot, the view's first read makes the pin.
func (r *Stream) newView() *streamView {
	v := &streamView{Stream: r, found: r, buffered: r.reader.Buffer.Count(r.desc.ID)}
	if r.isNew() {
		v.pin = emptyPin()
	}
	return v
}

func emptyPin() *engine.Pin { return &engine.Pin{End: engine.End{Bounds: engine.Bounds{First: 1}}} }

func pinsOf(views []*streamView) []*engine.Pin {
	list := make([]*engine.Pin, len(views))
	for i, v := range views {
		list[i] = v.pin
	}
	return list
}

// open prepares a read of some entries.
func (v *streamView) open(ctx context.Context, entries relation.Span) error {
	if err := v.checkPin(ctx); err != nil {
		return err
	}
	if v.kept != nil {
		if err := v.kept.noteRead(entries, min(v.pin.Commit, v.kept.Commit)); err != nil {
			return err
		}
	}
	if v.pin.Torn && !v.growing && entries.From < 1 {
		return &engine.Error{Op: "read", Stream: v.pin.Stream, Kind: engine.KindNoQuorum,
			Detail: "The stream was trimmed, and this node may lack entries that were appended before that.",
			Hint:   fmt.Sprintf("Read on another node, or read from entry_id %d on.", v.pin.First)}
	}
	return v.checkEvicted(entries)
}

// checkPin makes sure that the view has a pin that may be read now.
func (v *streamView) checkPin(ctx context.Context) error {
	if v.failure != nil {
		return v.failure
	}
	if v.isNew() {
		return nil
	}
	if v.pin == nil {
		return v.pinAlone(ctx, v.reader.Consistency())
	}
	if !v.reader.Settings.ReadsLocal() && !v.reader.Catalog.Snapshot().Has(v.found.desc.ID) {
		return &engine.Error{Op: "read", Name: v.desc.Name, Kind: engine.KindNoStream}
	}
	if err := cmp.Or(v.found.MayStill(), v.pin.Check()); err != nil {
		return err
	}
	switch {
	case v.growing:
		return v.pinAgain(ctx)
	case v.kept != nil:
		return v.kept.Fits(v.reader.Buffer.Appends())
	}
	return nil
}

// pinAlone pins a view that belongs to no snapshot.
func (v *streamView) pinAlone(ctx context.Context, level engine.Consistency) error {
	// A cursor may begin to read its tail long after the statement has looked up the stream's name, and the stream may
	// have been renamed meanwhile. A linearizable read must notice that, so it looks the name up again. Other reads go
	// on with the stream that the statement has found.
	p := &pinner{reader: v.reader, level: level, renames: level == engine.Linearizable}
	return p.pin(ctx, []*streamView{v})
}

// pinAgain moves a growing view's pin to the stream's current end. It asks other nodes only once for each page that
// the statement's tails have read. That one answer covers everything acknowledged before the page's entries, so it
// serves all rows of the page.
func (v *streamView) pinAgain(ctx context.Context) error {
	p := v.reader.newPinner()
	if p.level == engine.Fresh && v.tailPages == v.reader.tailPages {
		p.level = engine.Recent
	}
	err := p.pinFound(ctx, []*streamView{v})
	if err == nil {
		v.tailPages = v.reader.tailPages
	}
	return err
}

// checkEvicted fails a local read that asks for entries evicted to the archive, which it would otherwise mistake for
// trimmed ones. A read without a lower bound is allowed, and returns whatever the node has. Operators use that to
// rescue a node's entries.
func (v *streamView) checkEvicted(entries relation.Span) error {
	r, local := v.found, v.pin
	if !r.reader.Settings.ReadsLocal() || entries.From < 1 {
		return nil
	}
	first := r.reader.Engine.Tiers.First(r.desc.ID, local.First)
	evicted := entries.Intersect(relation.Span{From: int64(first), To: int64(local.First) - 1})
	if evicted.Empty() {
		return nil
	}
	return &engine.Error{Op: "read", Stream: r.desc.ID, Kind: engine.KindNotHere, Entry: replication.EntryID(evicted.From),
		Hint: fmt.Sprintf("RESET read_consistency to read from the archive too, or read from entry_id %d on.", local.First)}
}

// Scan implements relation.Relation.
func (v *streamView) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	if spec.Entries.Empty() || spec.Entries.To < 1 {
		return relation.RowsOf(), nil
	}
	if spec.Follow {
		if err := v.MustHaveLog("follow"); err != nil {
			return nil, err
		}
		return v.follow(ctx, spec)
	}
	if err := v.open(ctx, spec.Entries); err != nil {
		return nil, err
	}
	rows, err := v.scan(ctx, spec)
	return rows, v.explain(err)
}

// explain wraps the error for pinned entries that a trim has since erased, to show that a retry with new pins would
// succeed. v may be nil.
func (v *streamView) explain(err error) error {
	switch trim, ok := errors.AsType[*engine.Error](err); {
	case !ok || v == nil || trim.Kind != engine.KindTrimmed || trim.First <= v.pin.First:
		return err
	case v.kept != nil:
		return v.kept.Explain(err)
	case v.growing:
		return err
	}
	return Overtaken{err}
}

func (v *streamView) scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	r := v.found
	if r.isNew() {
		own, _, err := v.ownRows(ctx, spec)
		return relation.RowsOf(own...), err
	}
	req := r.request(spec, v.pin)
	if err := r.narrow(ctx, &req, spec.AppendedAt); err != nil {
		return nil, err
	}
	if err := r.seekVersions(ctx, &req, spec); err != nil {
		return nil, err
	}
	scan, err := r.read(ctx, req, &spec)
	if err != nil {
		return nil, err
	}
	own, before, err := v.ownRows(ctx, spec)
	if err != nil {
		_ = scan.Close() // it has read nothing
		return nil, err
	}
	rows := r.newRows(scan, spec)
	rows.before, rows.after, rows.view = own[:before], own[before:], v
	return rows, nil
}

// ownRows returns the transaction's own rows that a scan shows, in scan order. The result before is how many of them
// precede the committed rows.
func (v *streamView) ownRows(ctx context.Context, spec relation.ScanSpec) (rows [][]query.Value, before int, err error) {
	r := v.found
	rows, err = r.reader.Buffer.Rows(ctx, OwnRows{r, v.buffered, v.pin.Commit}, spec)
	if spec.Descending {
		slices.Reverse(rows)
		before = len(rows)
	}
	if r.desc.Shared && spec.Arrange != nil {
		before = spec.Arrange(rows)
	}
	return rows, before, err
}

// CountRange implements relation.RangeStats.
func (v *streamView) CountRange(ctx context.Context, entries relation.Span) (relation.RangeCount, error) {
	if err := v.open(ctx, entries); err != nil {
		return relation.RangeCount{}, err
	}
	return v.found.countRange(entries, v.pin.Bounds, v.buffered)
}

// CountPending implements relation.Pending.
func (v *streamView) CountPending(ctx context.Context, spec relation.ScanSpec) (c relation.RangeCount, _ error) {
	if v.reader.Buffer.Appends().To(v.found.desc.ID).First != 0 { // these rows are part of CountRange
		return c, nil
	}
	rows, err := v.reader.Buffer.Rows(ctx, OwnRows{v.found, v.buffered, v.pin.Commit}, spec)
	if c.Count = int64(len(rows)); c.Count > 0 && !rows[0][EntryColumn].IsNull() {
		c.Min, c.Max = rows[0][EntryColumn].Int(), rows[c.Count-1][EntryColumn].Int()
	}
	return c, err
}
