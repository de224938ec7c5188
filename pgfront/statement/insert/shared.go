package insert

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/sequencer"
)

// sharedInsert has the fields of a Plan that only a shared stream needs.
type sharedInsert struct {
	stream     *session.SharedStream // the stream as of the last run; nil before the first
	onConflict sequencer.OnConflict
	hasTarget  bool

	showsEntry   bool  // RETURNING may show entry_id, term or appended_at
	showsVersion bool  // RETURNING may show the version
	ids          []int // if RETURNING lists only session.IDColumns, their indices there; otherwise nil
}

// planSharedReturning finds out what RETURNING needs of the sequencer.
func (p *Plan) planSharedReturning(rel *relation.Desc) {
	isVersion := func(name string) bool { return p.given.version >= 0 && p.given.layout.Index(name) == p.given.version }
	// isEntry also returns true for a reference to the whole row, which includes entry_id.
	isEntry := func(name string) bool { return p.given.layout.Index(name) < 0 }
	if rel.IsListedAsTable() {
		isEntry = func(name string) bool { return slices.Contains(session.IDColumns[:reading.DataColumn], name) }
	}
	for _, target := range p.stmt.Returning.Targets {
		p.showsEntry = p.showsEntry || refersTo(target.ProtoReflect(), isEntry)
		p.showsVersion = p.showsVersion || refersTo(target.ProtoReflect(), isVersion)
		name := columnName(target.GetResTarget().GetVal().GetColumnRef())
		if i := slices.Index(session.IDColumns, name); i >= 0 && (name != state.VersionColumn || isVersion(name)) {
			p.ids = append(p.ids, i)
		}
	}
	if len(p.ids) < len(p.stmt.Returning.Targets) {
		p.ids = nil
	}
}

func (p *Plan) OnlyIDs() []int { return p.ids }

// The following methods implement session.SharedInsert, together with BufferedResult.

func (p *Plan) ConflictAction() (sequencer.OnConflict, bool) { return p.onConflict, p.hasTarget }
func (p *Plan) GivenFields(row int) rowformat.Set            { return p.given.fields(p.defaultsOf(row)) }
func (p *Plan) IdentifierOf(row int) sequencer.Generated {
	return p.given.Identifier(p.defaultsOf(row))
}

// MayOverlap reports whether the statement has no effect other than adding rows for a shared stream to the transaction.
func (p *Plan) MayOverlap() bool {
	return p.IsPipelined() && p.desc.Shared && !p.values.HasEffects() && (p.returning == nil || !p.returning.HasEffects())
}

// IsLike reports whether two statements insert into the same columns, with the same ON CONFLICT.
func (p *Plan) IsLike(other *Plan) bool {
	return p.desc.ID == other.desc.ID && p.desc.Schema == other.desc.Schema && p.onConflict == other.onConflict
}

// openShared prepares the transaction's group for the plan's shared stream.
func (p *Plan) openShared() (err error) {
	s := p.session
	if (s.Tx().Block() || session.IsNew(&p.desc)) && p.showsEntry {
		return errReturningInBlock(p.desc.Name)
	}
	p.stream, err = s.Shared().OpenGroup(&p.desc, p.stream)
	return err
}

// runSkipped is Run in a transaction that already appends to another stream. It succeeds only if ON CONFLICT skips
// all rows.
func (p *Plan) runSkipped(ctx context.Context, args []query.Value) (*session.Result, error) {
	shared := p.session.Shared()
	spare, err := shared.OpenSpare(&p.desc)
	if err != nil {
		return nil, err
	}
	if _, err := p.insertInto(ctx, spare, args); err != nil {
		return nil, err
	}
	if err := shared.MustSkipAll(ctx, p, spare); err != nil {
		return nil, err
	}
	p.session.Counters().NoteAppend(&p.desc)
	return p.BufferedResult(ctx, args, nil)
}

// sharedResult is insertion.result for a shared stream.
func (in *insertion) sharedResult(ctx context.Context, args []query.Value) (*session.Result, error) {
	p, s, g := in.plan, in.plan.session, in.group
	skips := p.onConflict != sequencer.Fail
	switch {
	case g.Len() == in.start:
	case !s.Tx().Block() && !session.IsNew(&p.desc):
		s.Out().BeginReply()
		if skips {
			g.SetRules(p, in.start)
		}
		if skips || p.showsEntry || p.showsVersion {
			return in.deferReturning(ctx, args)
		}
	default:
		return s.Shared().TryInserted(ctx, p, args, g, in.start)
	}
	return p.BufferedResult(ctx, args, g.RowsFrom(in.start))
}

// deferReturning evaluates those targets of RETURNING that cannot wait for the append, and leaves the other targets to
// the reply.
func (in *insertion) deferReturning(ctx context.Context, args []query.Value) (_ *session.Result, err error) {
	p := in.plan
	var early [][]query.Value
	switch {
	case p.returning == nil || p.ids != nil:
		return p.session.DeferredResult(p, in.start, nil, nil), nil
	case p.mixes:
		return nil, errMixedReturning
	case p.returning.HasEarly():
		if early, err = p.evalReturning(ctx, p.returning.EvalEarly, args, in.group.RowsFrom(in.start), session.EntryRow{}); err != nil {
			return nil, err
		}
	}
	return p.session.DeferredResult(p, in.start, early, p.returning.Defer(args)), nil
}

// BufferedResult returns the result of a statement whose RETURNING needs no value that the sequencer assigns.
func (p *Plan) BufferedResult(ctx context.Context, args []query.Value, payloads [][]byte) (*session.Result, error) {
	if p.returning == nil {
		return inserted(len(payloads)), nil
	}
	unassigned := func(data []byte) bool { return binary.BigEndian.Uint64(session.FieldOf(data, p.given.version)) == 0 }
	if p.showsVersion && slices.ContainsFunc(payloads, unassigned) {
		return nil, errReturningInBlock(p.desc.Name)
	}
	rows, err := p.evalReturning(ctx, p.returning.Eval, args, payloads, session.EntryRow{})
	return session.RowResult(session.InsertTag, rows...), err
}

// errAssigned is the error for a statement that gives a value to entry_id, term or appended_at.
func errAssigned(column string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.GeneratedAlways, "cannot insert into column \"%s\"", column).
		WithDetail("The sequencer of a shared stream sets its value.").
		WithHint("Leave it out. To append conditionally, give the stream a key, and each row a version.")
}

func errReturningInBlock(stream string) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported,
		"RETURNING cannot show what shared stream \"%s\" assigns within a transaction block", stream).
		WithDetail("Rows get their entry_id, term, appended_at and version at COMMIT. Nothing was appended.").
		WithHint("Use autocommit, or return only declared columns. COMMIT reports the last entry_id as %s.", session.LastEntryStatus)
}

var errMixedReturning = pgerror.Unsupported("a target of RETURNING that combines what the append assigns with a subquery or the session's state").
	WithDetail("The id, term, time and version of an entry are known only after the append. Nothing was appended.").
	WithHint("Return the assigned column and the other value as separate targets.")
