package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	rowformat "github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// SharedInsert is what the session needs from an INSERT into a shared stream in order to find the conflicts of its
// rows. Row numbers count from the statement's first row.
type SharedInsert interface {
	Target() *state.Desc
	// ConflictAction returns what ON CONFLICT asks for, and whether it names a key.
	ConflictAction() (action sequencer.OnConflict, hasTarget bool)
	// GivenFields returns the fields for which the statement gives the row explicit values.
	GivenFields(row int) rowformat.Set
	// IdentifierOf returns the kind of generated value that distinguishes the row from the rows of all other
	// statements, or 0 if there is none.
	IdentifierOf(row int) sequencer.Generated
	// BufferedResult returns the statement's result, given the rows that it has added to the transaction.
	BufferedResult(ctx context.Context, args []query.Value, payloads [][]byte) (*Result, error)
}

// TryInserted returns the result of an INSERT in a transaction block, or into a new table. The INSERT's rows begin at
// the index start in g. The client may act on the result before COMMIT, so a trial first checks the rows for conflicts.
func (all *SharedStreams) TryInserted(ctx context.Context, p SharedInsert, args []query.Value, g *Group, start int) (*Result, error) {
	action, _ := p.ConflictAction()
	if tx := &all.session.tx; action != sequencer.Fail || !tx.deferred {
		if err := all.session.indexKeys(g, start); err != nil {
			return nil, err
		}
	}
	if action != sequencer.Fail {
		rows := slices.Clone(g.payloads[start:])
		g.Cut(start)
		return all.skipConflicts(ctx, p, args, rows)
	}
	if !all.needsCheck(g, start) {
		return p.BufferedResult(ctx, args, g.payloads[start:])
	}
	rows, trial := g.payloads[start:], all.try(ctx, g.trialFrom(start))
	return all.session.ahead.Await(ctx, trial.group, func(ctx context.Context) (*Result, error) {
		if err := trial.checkDuplicates(ctx); err != nil {
			return nil, err
		}
		return p.BufferedResult(ctx, args, rows)
	})
}

// SetRules assigns a statement's ON CONFLICT rule to the statement's rows, which follow the first n rows of the group.
func (g *Group) SetRules(p SharedInsert, n int) {
	action, hasTarget := p.ConflictAction()
	g.setRule(n, rowRule{onConflict: action})
	for i := 0; action == sequencer.SkipSame && n+i < len(g.rules); i++ {
		g.rules[n+i].given = p.GivenFields(i)
		if hasTarget && VersionOf(p.Target().Schema, g.payloads[n+i]) == 0 { // SkipSame would consult the further keys
			g.rules[n+i].onConflict = sequencer.Fail
		}
	}
}

// skipConflicts applies ON CONFLICT within a transaction block. The client gets the number of rows now, and may act on
// it. So the rows that the sequencer would skip now are dropped. The remaining rows must all be appended, and otherwise
// COMMIT fails.
func (all *SharedStreams) skipConflicts(ctx context.Context, p SharedInsert, args []query.Value, rows [][]byte) (*Result, error) {
	s, g := all.session, all.session.tx.GroupOf(p.Target().ID)
	trial := &Group{shared: g.shared, planned: g.planned}
	g.copyRelated(trial, len(g.payloads), rows)
	decided := len(trial.payloads)
	if undecided := s.ahead.UndecidedRows(); undecided != nil {
		undecided.shared = g.shared
		undecided.copyRelated(trial, len(undecided.payloads), rows)
		undecided.addWithRules(p, rows)
	}
	hasUndecided := len(trial.payloads) > decided
	trial.addWithRules(p, rows)
	running := all.try(ctx, trial)
	return s.ahead.Await(ctx, trial, func(ctx context.Context) (*Result, error) {
		r, err := running.verdict(ctx)
		if hasUndecided && (pgerror.HasCode(err, failure.CodeOf(engine.KindEntryExists)) || (err == nil && p.Target().Schema.HasFurtherKeys())) {
			// The trial included rows of earlier statements that were still undecided. The error may be about one of
			// them, or one of them may since have been skipped because of a key that the trial did not cover. They are
			// decided now, so ask again.
			return all.skipConflicts(ctx, p, args, rows)
		}
		if err != nil {
			return nil, err
		}
		start := len(g.payloads)
		if err := all.addAccepted(p, rows, trial, r); err != nil {
			return nil, err
		}
		return p.BufferedResult(ctx, args, g.payloads[start:])
	})
}

// addWithRules adds the statement's rows, with its ON CONFLICT, to a group that is not going to be appended.
func (g *Group) addWithRules(p SharedInsert, rows [][]byte) {
	g.payloads = append(g.payloads, rows...)
	g.SetRules(p, len(g.payloads)-len(rows))
}

// addAccepted adds the statement's rows to the transaction, except those that the trial has skipped. The statement's
// rows are the last rows of the trial.
func (all *SharedStreams) addAccepted(p SharedInsert, rows [][]byte, trial *Group, r sequencer.Result) error {
	desc := p.Target()
	action, _ := p.ConflictAction()
	s, g := all.session, all.session.tx.GroupOf(desc.ID)
	start := len(g.payloads)
	if action == sequencer.SkipSame {
		g.repeats = g.repeats.withFirst(desc, all.request(trial), r.Versions)
	}
	for i, version := range r.Versions[len(r.Versions)-len(rows):] {
		if version == 0 {
			continue
		}
		if err := s.AddRow(g, counted(desc.Schema, rows[i], action)); err != nil {
			return err
		}
		g.NoteGenerated(p.IdentifierOf(i))
	}
	g.setRule(start, rowRule{counted: true})
	return nil
}
