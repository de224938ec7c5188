package query

import (
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// This file has the steps of a plan that implement relation.Batched. A whole batch passes through one step before the next
// step sees its first row. The result is the same as with one row at a time, because
//
//   - only expressions without side effects take part,
//   - a step reads no more rows than it was asked for, and
//   - a step that fails returns the rows before the failure, and keeps the error for Next.

// mayHaveEffects reports whether e is volatile or has a subquery, so that the time of its evaluation may matter. e may be
// nil.
func mayHaveEffects(e expr) bool { return e != nil && (isVolatile(e) || hasSubquery(e)) }

// feed passes all rows of the input to the function add. If batched is true, it passes them in batches whenever the
// input supports that.
func feed(run *run, in Rows, batched bool, add func([][]Value) error) error {
	single := make([][]Value, 1)
	for in.Next(run.Ctx) {
		if err := run.Tick(); err != nil {
			return err
		}
		single[0] = in.Row()
		for rows := single; len(rows) > 0; rows = relation.BatchOf(run.Ctx, in, math.MaxInt) {
			if err := add(rows); err != nil {
				return err
			}
			if !batched {
				break
			}
		}
	}
	return nil
}

func (r *result) Batch(ctx context.Context, most int) [][]Value {
	defer pgerror.Recover(&r.err)
	if !r.resume(ctx) {
		return nil
	}
	return relation.BatchOf(ctx, r.it, most)
}

func (it *scanRows) Batch(ctx context.Context, most int) (rows [][]Value) {
	for len(rows) == 0 && it.batched && it.err == nil && ctx.Err() == nil {
		if rows = relation.BatchOf(ctx, it.in, most); len(rows) == 0 || it.filter == nil || it.parts.Filtered() {
			break
		}
		rows, it.err = passing(it.filter, &it.f, rows)
		it.err = atEntry(it.err, it, it.f.row)
	}
	return rows
}

// passing moves the rows for which cond is true to the front of the slice, and returns those rows. It stops at the
// first error.
func passing(cond expr, f *frame, rows [][]Value) ([][]Value, error) {
	n := 0
	for i, row := range rows {
		f.row = row
		v, err := cond.eval(f)
		if err == nil {
			err = f.run.Tick()
		}
		if err != nil {
			return rows[:n], err
		}
		if v.IsTrue() {
			rows[n], rows[i] = row, rows[n]
			n++
		}
	}
	return rows[:n], nil
}

// onlyColumns reports whether a projection only selects columns. Other projections are not batched, since a batch of
// computed values may be too large.
func onlyColumns(exprs []expr) bool {
	return !slices.ContainsFunc(exprs, func(e expr) bool {
		_, ok := e.(*column)
		return !ok
	})
}

func (it *projectRows) Batch(ctx context.Context, most int) [][]Value {
	if !it.batched || it.failed != nil {
		return nil
	}
	in := relation.BatchOf(ctx, it.in, min(most, relation.BatchRows(len(it.exprs))))
	it.batch = in
	out := it.buffer.Rows(len(in), len(it.exprs))
	for i, row := range in {
		if pickSmall(it.exprs, row, out[i]) {
			continue
		}
		it.f.row = row
		if it.failed = evalRow(it.exprs, &it.f, out[i]); it.failed != nil {
			return out[:i]
		}
	}
	return out
}

// pickSmall copies the selected columns of a row to out. It returns false at a value that is large enough for the
// limits of evalRow to apply.
func pickSmall(columns []expr, row, out []Value) bool {
	for i, c := range columns {
		v := row[c.(*column).index]
		if (v.Kind() >= datum.KindNumeric && !v.IsSmallNumeric() && large(v)) || len(v.Str()) > smallValue {
			return false
		}
		out[i] = v
	}
	return true
}

func (it *limitRows) Batch(ctx context.Context, most int) [][]Value {
	switch {
	case it.skip > 0 || it.ties != nil:
		return nil
	case it.left < 0:
		return relation.BatchOf(ctx, it.Rows, most)
	}
	rows := relation.BatchOf(ctx, it.Rows, int(min(int64(most), it.left)))
	it.left -= int64(len(rows))
	return rows
}
