package query

import (
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// This file has the steps of a plan that implement relation.Skipper, for OFFSET. Each has one row for each row of its
// input.

// Skip works only if the scan has no filter other than bounds of appended_at. The current row has passed those, and
// appended_at never decreases. So if a skipped row would have failed the filter, all later rows fail it too.
func (it *scanRows) Skip(n int64) int64 {
	if !it.dense || it.many {
		return 0
	}
	return relation.Skip(it.in, n)
}

func (it *projectRows) Skip(n int64) int64 {
	if slices.ContainsFunc(it.exprs, mayHaveEffects) {
		return 0
	}
	return relation.Skip(it.in, n)
}

func (w *instrumentedRows) Skip(n int64) int64 { return relation.Skip(w.Rows, n) }
func (r *readRows) Skip(n int64) int64         { return relation.Skip(r.Rows, n) }
