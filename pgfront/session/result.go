package session

import (
	"context"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// Result is the outcome of a successful statement: its rows, if any, and its command tag.
type Result struct {
	Rows    relation.Rows // nil if the statement returns no rows
	Tag     string
	Counted bool // the tag ends in the number of rows
	Urgent  bool // its rows are sent at once, even if more statements have arrived
	// insert is set if the result shows values that an append has yet to assign. For a claimed stream, Rows is then a
	// prediction. For a shared stream, no other field is set.
	insert *insertResult
}

// HasRows reports whether the statement is of a kind that returns rows, even if this result is empty.
func (r *Result) HasRows() bool {
	return r.Rows != nil || r.insert != nil && r.insert.plan.HasReturning()
}

// EndTag returns the command tag for an Execute that has sent n rows and finished the result.
func (r *Result) EndTag(n int64) string {
	if r.Counted {
		return CountedTag(r.Tag, n)
	}
	return r.Tag
}

// RowResult returns a result whose rows are all in memory. Its tag includes the number of rows.
func RowResult(tag string, rows ...[]query.Value) *Result {
	return &Result{Rows: &RowList{Rows: rows}, Tag: tag, Counted: true}
}

// RowList is a list of rows in memory.
type RowList struct {
	Rows [][]query.Value
	row  []query.Value
}

func (r *RowList) Next(context.Context) bool {
	if len(r.Rows) == 0 {
		return false
	}
	r.row, r.Rows = r.Rows[0], r.Rows[1:]
	return true
}

func (r *RowList) Row() []query.Value { return r.row }
func (r *RowList) Err() error         { return nil }
func (r *RowList) Close() error       { r.Rows = nil; return nil }

// CountedTag is a tag with a number of rows.
func CountedTag(tag string, n int64) string { return tag + " " + strconv.FormatInt(n, 10) }

func Number[N ~int | ~int64 | ~uint64](n N) query.Value { return datum.Int(int64(n)) }

// InsertTag is the tag of INSERT without its count.
const InsertTag = "INSERT 0"

// ErrResultChanged makes drivers prepare the statement again. Drivers recognize the error by its SQLSTATE and its field
// Routine.
var ErrResultChanged = &pgerror.Error{Code: pgerrcode.FeatureNotSupported,
	Message: "cached plan must not change result type", Routine: "RevalidateCachedQuery"}
