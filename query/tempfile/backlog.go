package tempfile

import (
	"context"

	"github.com/walle-log/walle/query/datum"
)

// Backlog returns rows that a step has ready in memory, such as those of a finished sort. Spill can move the unread
// ones to a file between any two calls of Next.
type Backlog struct {
	take        func(i int) ([]datum.Value, error) // nil once it is not needed, so that its memory is freed
	next, count int
	takeErr     error      // Next reports it after the rows before it
	spilled     *RowReader // the unread rows before next; nil before Spill

	row []datum.Value
	err error
}

// NewBacklog returns count rows. It calls take once for each, in order. The row may change with the next call.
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
	b.row, b.err = append(b.row[:0], row...), b.takeErr // a copy keeps no neighboring rows in memory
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

// Spill moves the unread rows to f. After an error, the rest of them stays in memory, and none is lost.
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
