package relation

import (
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// Batched is implemented by Rows that can return many rows for one call. Most of the time of a simple query otherwise
// goes into passing each row from one step to the next.
type Batched interface {
	// Batch returns up to most of the rows that Next would return. It never waits and never fails. In those cases it
	// returns no rows, and the next call of Next waits or fails. The rows are valid until the next call of Batch, Next
	// or Close. After Batch, Row is invalid until the next call of Next. The caller may reorder the list.
	Batch(ctx context.Context, most int) [][]datum.Value
}

// BatchOf calls Batch if rows are Batched.
func BatchOf(ctx context.Context, rows Rows, most int) [][]datum.Value {
	if b, ok := rows.(Batched); ok && most > 0 {
		return b.Batch(ctx, most)
	}
	return nil
}

// BatchBuffer is the memory of batches. It grows with them, so a short scan needs little.
type BatchBuffer struct{ rows [][]datum.Value }

// batchValues limits a batch to 24 KiB, so that it fits into a processor's L1 cache.
const batchValues = 1024

// BatchRows returns how many rows of the given width a batch may have.
func BatchRows(width int) int { return batchValues / max(width, 1) }

// Rows returns n rows. Their values are null, or left from an earlier batch. width is the same in every call.
func (b *BatchBuffer) Rows(n, width int) [][]datum.Value {
	if missing := n - len(b.rows); missing > 0 {
		values := make([]datum.Value, missing*width)
		b.rows = slices.Grow(b.rows, missing)
		for i := range missing {
			b.rows = append(b.rows, values[i*width:][:width:width])
		}
	}
	return b.rows[:n]
}
