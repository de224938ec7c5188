package pgfront

import (
	"context"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// result is what a statement has come to.
type result struct {
	rows    relation.Rows // nil: it returns none
	tag     string
	counted bool // the tag ends in the number of rows
	urgent  bool // its rows are sent at once, even if more statements have arrived
	// insert is set if the result shows what an append has yet to assign. Then rows are a prediction; for a shared
	// stream, nothing else is set.
	insert *insertResult
}

// hasRows reports whether the statement returns rows, even if there are none.
func (r *result) hasRows() bool {
	return r.rows != nil || r.insert != nil && r.insert.plan.hasReturning()
}

// endTag is the tag of an Execute that has come to the end, and has sent n rows.
func (r *result) endTag(n int64) string {
	if r.counted {
		return countedTag(r.tag, n)
	}
	return r.tag
}

// rowResult is a result of rows that are all there. Its tag counts them.
func rowResult(tag string, rows ...[]query.Value) *result {
	return &result{rows: &rowList{rows: rows}, tag: tag, counted: true}
}

// rowList is rows in memory.
type rowList struct {
	rows [][]query.Value
	row  []query.Value
}

func (r *rowList) Next(context.Context) bool {
	if len(r.rows) == 0 {
		return false
	}
	r.row, r.rows = r.rows[0], r.rows[1:]
	return true
}

func (r *rowList) Row() []query.Value { return r.row }
func (r *rowList) Err() error         { return nil }
func (r *rowList) Close() error       { r.rows = nil; return nil }

// countedTag is a tag with a number of rows.
func countedTag(tag string, n int64) string { return tag + " " + strconv.FormatInt(n, 10) }

func number[N ~int | ~int64 | ~uint64](n N) query.Value { return datum.Int(int64(n)) }

// insertTag is the tag of INSERT without its count.
const insertTag = "INSERT 0"

// errResultChanged makes drivers prepare the statement again. They know it by its code and routine.
var errResultChanged = &pgerror.Error{Code: pgerrcode.FeatureNotSupported,
	Message: "cached plan must not change result type", Routine: "RevalidateCachedQuery"}
