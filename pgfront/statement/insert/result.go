package insert

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// This file plans and builds the result of an INSERT, which is the command tag and the rows of RETURNING.

func (p *Plan) planReturning(planner *query.Planner) (err error) {
	rel := *p.session.DescribeStream(p.desc)
	if p.stmt.Alias != "" {
		rel.Name = p.stmt.Alias
	}
	p.returning, err = planner.Returning(p.stmt.Returning.Targets, &rel)
	if err != nil {
		return err
	}
	p.mixes = p.returning.EarlyReads(p.assignedColumns()...)
	p.returningCalls = planner.TakeCounterCalls()
	p.rewinds = p.returningCalls.Reads && p.drawsOnePerRow()
	p.decoder = p.given.layout.Decoder(nil)
	p.wholeRow = slices.ContainsFunc(p.stmt.Returning.Targets, func(target *pg_query.Node) bool {
		return refersTo(target.ProtoReflect(), func(name string) bool { return name == "" || name == rel.Name })
	})
	if p.desc.Shared {
		p.planSharedReturning(&rel)
		return nil
	}
	for _, target := range p.stmt.Returning.Targets {
		shows := func(names ...string) bool {
			return refersTo(target.ProtoReflect(), func(name string) bool {
				return slices.Contains(names, name) && p.given.layout.Index(name) < 0
			})
		}
		column := target.GetResTarget().GetVal().GetColumnRef()
		// A reference to the whole row shows appended_at too.
		dated, isStar := shows("appended_at", "", rel.Name), column != nil && columnName(column) == ""
		p.dated, p.needsDate = p.dated || dated, p.needsDate || (dated && !isStar)
		p.stamped = p.stamped || dated || shows("term")
	}
	return nil
}

// assignedColumns returns the columns whose values are final only after the append. For a claimed stream that is just
// the term, because the claim knows its ids in advance.
func (p *Plan) assignedColumns() []int {
	if !p.desc.Shared {
		return []int{reading.TermColumn}
	}
	columns := []int{reading.EntryColumn, reading.TermColumn, reading.AppendedColumn}
	if version, ok := p.desc.Schema.VersionIndex(); ok {
		columns = append(columns, reading.DataColumn+version)
	}
	return columns
}

// columnName returns the last part of the name in a column reference. It returns "" for *, and if there is no
// reference.
func columnName(column *pg_query.ColumnRef) string {
	fields := column.GetFields()
	if len(fields) == 0 {
		return ""
	}
	return fields[len(fields)-1].GetString_().GetSval()
}

// refersTo reports whether a tree refers to a column for whose name the given function returns true.
func refersTo(m protoreflect.Message, matches func(name string) bool) (found bool) {
	if column, ok := m.Interface().(*pg_query.ColumnRef); ok {
		return matches(columnName(column))
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				found = found || refersTo(v.List().Get(i).Message(), matches)
			}
		default:
			found = refersTo(v.Message(), matches)
		}
		return !found
	})
	return found
}

// insertedOne is the most frequent result. All sessions can share it, since a result without rows never changes.
var insertedOne = &session.Result{Tag: session.InsertTag + " 1"}

// inserted is the result of an INSERT without RETURNING.
func inserted(rows int) *session.Result {
	if rows == 1 {
		return insertedOne
	}
	return &session.Result{Tag: session.CountedTag(session.InsertTag, int64(rows))}
}

// result returns the statement's result. Outside a transaction block, the session's output holds the result back until the
// append has succeeded.
func (in *insertion) result(ctx context.Context, args []query.Value) (*session.Result, error) {
	p, s := in.plan, in.plan.session
	payloads := in.group.RowsFrom(in.start)
	if !s.Tx().Block() && len(payloads) > 0 {
		s.Out().BeginReply()
	}
	if p.returning == nil {
		return inserted(len(payloads)), nil
	}
	first := in.group.PromiseRow(in.start, p.stamped, p.dated && !s.Tx().Block())
	rows, err := p.evalReturning(ctx, p.returning.Eval, args, payloads, first)
	if err != nil {
		return nil, err
	}
	if p.stamped && !s.Tx().Block() && !in.group.Empty() {
		return s.PredictedResult(p, in.start, rows, p.returning.Defer(args), p.mixes), nil
	}
	return session.RowResult(session.InsertTag, rows...), nil
}

// RowOf returns the row that RETURNING reads.
func (p *Plan) RowOf(e session.EntryRow, data []byte) ([]query.Value, error) {
	return e.With(data, p.decoder, reading.DataColumn+len(p.given.layout.Columns()))
}

// evaluator evaluates the targets of RETURNING: either all of them, or only those that cannot wait until after the append,
// because they need a subquery or the session's state.
type evaluator func(ctx context.Context, args, row []query.Value) ([]query.Value, error)

// evalReturning evaluates RETURNING while the INSERT runs. e holds the system columns of the first row.
func (p *Plan) evalReturning(ctx context.Context, eval evaluator, args []query.Value, payloads [][]byte, e session.EntryRow) ([][]query.Value, error) {
	rows := make([][]query.Value, len(payloads))
	for i, data := range payloads {
		row, err := p.RowOf(e, data)
		if err == nil {
			rows[i], err = p.returningOf(ctx, eval, args, row)
		}
		if err != nil {
			return nil, err
		}
		e = e.Next()
	}
	return rows, nil
}

func (p *Plan) returningOf(ctx context.Context, eval evaluator, args, row []query.Value) ([]query.Value, error) {
	if p.rewinds {
		defer p.rewindCounter(row)()
	}
	return eval(ctx, args, row)
}

func errDateInBlock(stream string) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported,
		"RETURNING cannot show appended_at of stream \"%s\" within a transaction block", stream).
		WithDetail("Rows get their appended_at at COMMIT. Nothing was appended.").
		WithHint("Use autocommit, or name the other columns in RETURNING.")
}
