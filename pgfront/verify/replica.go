package verify

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// verifyRelation implements walle.verify('stream' [, border]). It checks this node's copy of a stream, and returns a
// row for each run of entries with the same outcome.
type verifyRelation struct {
	stream *reading.Stream
	engine *engine.Engine
	border int64
}

var verifyDesc = &relation.Desc{
	Schema: "walle", Name: "verify", Kind: relation.KindView,
	Columns: []relation.Column{bigint("first_entry_id"), bigint("entry_id"), text("status"), text("chain"), text("detail")},
	EntryID: 1, AppendedAt: -1,
}

// Replica returns walle.verify() of a stream.
func Replica(stream *reading.Stream, e *engine.Engine, border int64) relation.Relation {
	return &verifyRelation{stream, e, border}
}

func (r *verifyRelation) Desc() *relation.Desc { return verifyDesc }

func (r *verifyRelation) Scan(ctx context.Context, spec relation.ScanSpec) (relation.Rows, error) {
	if spec.Entries.Empty() || spec.Entries.To < 1 {
		return relation.RowsOf(), nil
	}
	if r.border < 1 {
		return nil, &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "runs have at least one entry"}
	}
	var from, to replication.EntryID
	if spec.Entries.From > 0 {
		from = replication.EntryID(spec.Entries.From)
	}
	if spec.Entries.To != math.MaxInt64 {
		to = replication.EntryID(spec.Entries.To)
	}
	if err := cmp.Or(r.stream.MayStill(), r.stream.MustHaveLog("verify")); err != nil {
		return nil, err
	}
	verifier, id, border := r.engine.Verifier, r.stream.Planned().ID, replication.EntryID(r.border)
	check, err := verifier.Verify(id, from, to, border)
	if err != nil {
		return nil, err
	}
	if !spec.Descending {
		return &verifyRows{next: check.Next}, nil
	}
	first, last := check.Left()
	return &verifyRows{next: runsBackwards(first, last, border, func(from, to replication.EntryID) (nextRun, error) {
		piece, err := verifier.Verify(id, from, to, border)
		return piece.Next, err
	})}, nil
}

// nextRun checks the next run of entries. ok is false if no run is left.
type nextRun func(context.Context) (_ scrub.Run, ok bool, _ error)

// runsBackwards yields the runs of the entries first..last in descending order. A check can only read forwards, and the
// runs of a whole stream might not fit in memory. So runsBackwards checks one piece of the range at a time, and
// reverses each piece. The parameter border is the number of entries in a piece.
func runsBackwards(first, last, border replication.EntryID, start func(from, to replication.EntryID) (nextRun, error)) nextRun {
	var piece []scrub.Run
	return func(ctx context.Context) (run scrub.Run, ok bool, err error) {
		for len(piece) == 0 && first <= last {
			from := max(first, last-(last-1)%border)
			next, err := start(from, last)
			for more := err == nil; more; {
				if run, more, err = next(ctx); more {
					piece = append(piece, run)
				}
			}
			if err != nil {
				return scrub.Run{}, false, err
			}
			last = from - 1
		}
		if len(piece) == 0 {
			return scrub.Run{}, false, nil
		}
		run, piece = piece[len(piece)-1], piece[:len(piece)-1]
		return run, true, nil
	}
}

type verifyRows struct {
	next nextRun
	row  []query.Value
	err  error
}

func (v *verifyRows) Next(ctx context.Context) bool {
	if v.err != nil {
		return false
	}
	run, ok, err := v.next(ctx)
	if err != nil || !ok {
		v.err = err
		return false
	}
	chain := datum.Null
	if run.State == scrub.RunWhole {
		chain = datum.String(fmt.Sprintf("%016x", uint64(run.Chain)))
	}
	v.row = []query.Value{datum.Int(int64(run.First)), datum.Int(int64(run.Last)), datum.String(run.State.String()), chain, detailOf(run)}
	return true
}

func detailOf(run scrub.Run) query.Value {
	if run.Err == nil {
		return datum.Null
	}
	return datum.String(run.Err.Error())
}

func (v *verifyRows) Row() []query.Value { return v.row }
func (v *verifyRows) Err() error         { return v.err }
func (v *verifyRows) Close() error       { return nil }

// column is a column of a relation of schema walle.
func column(name string, typ query.OID) relation.Column {
	return relation.Column{Name: name, Type: typ}
}

func text(name string) relation.Column { return column(name, datum.TextOID) }

func bigint(name string) relation.Column { return column(name, datum.Int8OID) }
