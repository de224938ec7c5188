package query

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// The name of a relation is also the type of its rows, as in jsonb_populate_recordset(NULL::logs, $1). Only the
// analyzer knows such a type. At run time, the value is a plain record.

// typedRow is a record, or null, whose fields are known before it is evaluated.
type typedRow struct {
	arg   expr
	shape []outColumn
}

func (r *typedRow) typ() OID                     { return datum.RecordOID }
func (r *typedRow) eval(f *frame) (Value, error) { return r.arg.eval(f) }
func (r *typedRow) inputs() []expr               { return []expr{r.arg} }
func (r *typedRow) with(in []expr) expr          { return &typedRow{in[0], r.shape} }

func (r *typedRow) String() string {
	fields := mapped(r.shape, func(c outColumn) string { return datum.QuoteIdent(c.name) + " " + datum.FormatType(c.t, c.typmod) })
	return r.arg.String() + "::(" + strings.Join(fields, ", ") + ")"
}

// rowCast analyzes a cast to the row type of a relation.
func (a *analyzer) rowCast(c *pg_query.TypeCast, to *relation.Desc, s *scope) (expr, error) {
	e, err := a.expr(c.Arg, s)
	if err != nil {
		return nil, err
	}
	if a.env.NoteRowType != nil {
		a.env.NoteRowType()
	}
	var shape []outColumn
	for i, column := range to.Columns {
		if i >= to.Unlisted() && !column.Internal {
			shape = append(shape, outColumn{name: column.Name, t: column.Type, typmod: column.Typmod(), exposure: exposure{exposed: i < to.Hidden}})
		}
	}
	row, isRow := e.(*rowExpr)
	if isRow && len(row.args) != len(shape) {
		shape = slices.DeleteFunc(shape, outColumn.isExposed)
	}
	switch isNull := c.Arg.GetAConst().GetIsnull(); {
	case c.TypeName.ArrayBounds != nil, !isRow && !isNull:
		return nil, pgerror.Unsupported("this cast to the row type of \"%s\"", to.Name).At(c.Location).
			WithHint("Cast ROW(…), or pass rows as JSON: jsonb_populate_recordset(NULL::%s, $1).", datum.QuoteIdent(to.Name))
	case isNull:
		return &typedRow{newConstant(Value{}, datum.RecordOID), shape}, nil
	case len(row.args) != len(shape):
		return nil, pgerror.Newf(pgerrcode.CannotCoerce, "cannot cast type record to %s", to.Name).At(c.Location).
			WithDetail("The number of columns is %d, and must be %d.", len(row.args), len(shape))
	}
	out := &rowExpr{padded: row.padded, witness: row.witness}
	for i, column := range shape {
		field, err := a.coerce(row.args[i], column.t, column.typmod, overload.ExplicitCast, c.Location)
		if err != nil {
			return nil, err
		}
		out.args, out.names = append(out.args, field), append(out.names, column.name)
	}
	return &typedRow{out, shape}, nil
}

// populatedShape returns the columns of a call of json_populate_record or one of its relatives, if its first argument
// has a row type. Otherwise it returns nil.
func populatedShape(f *overload.Function, args []expr) []outColumn {
	if !strings.Contains(f.Name, "_populate_record") {
		return nil
	}
	if row, ok := args[0].(*rowExpr); ok && row.names == nil {
		return nil
	}
	return recordShape(args[0])
}

// populateRow analyzes a call of json_populate_record, or a similar function that returns one row, outside of FROM.
func (a *analyzer) populateRow(f *overload.Function, args []expr, shape []outColumn, at int32) (expr, error) {
	set, err := a.recordCall(f, args, shape, at)
	if err != nil {
		return nil, err
	}
	first := func(c *builtins.Call, v []Value) (Value, error) {
		rows, err := set.fn(c, v)
		if err != nil {
			return Value{}, err
		}
		row, _, err := rows()
		if row == nil {
			return Value{}, err
		}
		return set.value(row), err
	}
	call, err := newCall(f.Name, first, false, false, set.args, datum.RecordOID)
	if err != nil {
		return nil, err
	}
	noteProc(call, f.Proc)
	return &typedRow{call, shape}, nil
}
