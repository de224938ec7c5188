package tempfile

import (
	"context"

	"github.com/walle-log/walle/query/datum"
)

// Backlog returns rows that a step has ready in memory, such as those of a finished sort. Spill can move the unread
// ones to a file between any two calls of Next.
type Backlog struct {
	take        func(i int) ([]datum.Value, error) // nil once all rows are taken, so that their memory can be freed
	next, count int
	takeErr     error      // an error of take, which Next reports after the preceding rows
	spilled     *RowReader // the unread rows that Spill has moved to a file; nil before Spill

	row []datum.Value
	err error
}

// NewBacklog returns a backlog with the given number of rows. It calls the function take once for each row, in order.
// That function may reuse the row's memory at its next call.
func NewBacklog(count int, take func(i int) ([]datum.Value, error)) *Backlog {
	return &Backlog{take: take, count: count}
}

func (b *Backlog) Next(ctx context.Context) bool {
	if b.spilled != nil {
		if b.spilled.Next(ctx) {
			b.row = append(b.row[:0], b.spilled.Row()...)
			return true
		}
		if b.err = b.spilled.Err(); b.err != nil {
			return false
		}
	}
	row, ok := b.takeNext()
	// Copy the row, so that it does not keep its neighbors' memory alive.
	b.row, b.err = append(b.row[:0], row...), b.takeErr
	return ok
}

func (b *Backlog) takeNext() (row []datum.Value, ok bool) {
	if b.next == b.count || b.takeErr != nil {
		b.take = nil
		return nil, false
	}
	row, b.takeErr = b.take(b.next)
	b.next++
	return row, b.takeErr == nil
}

// Spill moves the unread rows to f. After an error, the remaining rows stay in memory, so no row is lost.
func (b *Backlog) Spill(f *File) error {
	for row, ok := b.takeNext(); ok; row, ok = b.takeNext() {
		if b.spilled == nil {
			b.spilled = f.NewRowFile(nil).LastRows()
		}
		if err := b.spilled.of.Add(row); err != nil {
			return err
		}
	}
	return nil
}

func (b *Backlog) Row() []datum.Value { return b.row }
func (b *Backlog) Err() error         { return b.err }

func (b *Backlog) Close() error {
	if b.spilled != nil {
		b.spilled.of.Drop()
	}
	b.take, b.next, b.spilled = nil, b.count, nil
	return nil
}
