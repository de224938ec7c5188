package relation

import (
	"context"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// Batched is implemented by Rows that can return many rows for one call. Most of the time of a simple query otherwise
// goes into passing each row from one step to the next.
type Batched interface {
	// Batch returns the next rows that Next would return. The parameter most limits their number. Batch never waits
	// and never fails: it returns no rows instead, and the next call of Next waits or fails. The rows are valid until
	// the next call of Batch, Next or Close. After Batch, Row is invalid until the next call of Next. The caller may
	// reorder the list.
	Batch(ctx context.Context, most int) [][]datum.Value
}

// BatchOf calls Batch if rows are Batched.
func BatchOf(ctx context.Context, rows Rows, most int) [][]datum.Value {
	if b, ok := rows.(Batched); ok && most > 0 {
		return b.Batch(ctx, most)
	}
	return nil
}

// BatchBuffer is the memory for batches. It grows with the size of the batches, so a short scan needs little memory.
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
