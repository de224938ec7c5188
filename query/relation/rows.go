package relation

import (
	"context"
	"errors"

	"github.com/walle-log/walle/query/datum"
)

// Rows is a stream of rows. The row is valid until the next call of Next or Close.
// Next returns false at the end, on an error and when ctx is done; Err tells them apart.
// A scan and the result of a statement are both Rows.
type Rows interface {
	Next(ctx context.Context) bool
	Row() []datum.Value
	Err() error
	Close() error
}

// ErrPaused ends the rows of a tail when no row is available and the caller does not want to wait. If the statement is
// Resumable, the caller may call Next again, and the rows continue where they paused.
var ErrPaused = errors.New("no row yet")

// RowsOf makes Rows of a list in memory.
func RowsOf(list ...[]datum.Value) Rows { return &memoryRows{rows: list} }

type memoryRows struct {
	rows [][]datum.Value
	row  []datum.Value
}

func (r *memoryRows) Next(context.Context) bool {
	if len(r.rows) == 0 {
		return false
	}
	r.row, r.rows = r.rows[0], r.rows[1:]
	return true
}

func (r *memoryRows) Row() []datum.Value { return r.row }
func (r *memoryRows) Err() error         { return nil }
func (r *memoryRows) Close() error       { r.rows = nil; return nil }

// Skipper is implemented by Rows that can pass over rows without reading them.
type Skipper interface {
	// Skip passes over up to n rows after the current one, and returns how many it has skipped. It is called only when
	// Next has just returned true.
	Skip(n int64) int64
}

// Skip calls Skip if rows are a Skipper.
func Skip(rows Rows, n int64) int64 {
	if s, ok := rows.(Skipper); ok && n > 0 {
		return s.Skip(n)
	}
	return 0
}
