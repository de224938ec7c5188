package history

import (
	"errors"
	"fmt"
)

// ErrUncommitted means that a relay has relied on a transaction that was not committed. That may be a client's
// transaction, or the relay's own.
var ErrUncommitted = errors.New("the stream has a row whose insertion or removal PostgreSQL has not committed")

// An OutboxRow is a numbered row of an outbox.
type OutboxRow struct {
	N int64
	// A row that must precede this one: either its commit had returned before this row was inserted, or it is an
	// earlier row of the same transaction.
	Follows int64
}

// CheckRelayed returns an error unless a stream has each committed row once, unchanged and in order, and no other.
func CheckRelayed(committed, stream []OutboxRow) error {
	inDatabase, place := map[OutboxRow]bool{}, map[int64]int{}
	for _, row := range committed {
		inDatabase[row] = true
	}
	for i, row := range stream {
		if !inDatabase[row] {
			return fmt.Errorf("%w: %+v", ErrUncommitted, row)
		}
		if place[row.N] != 0 {
			return fmt.Errorf("row %d is in the stream twice", row.N)
		}
		place[row.N] = i + 1
	}
	for _, row := range committed {
		if place[row.N] == 0 {
			return fmt.Errorf("row %d is committed, and not in the stream", row.N)
		}
		if place[row.N] < place[row.Follows] {
			return fmt.Errorf("row %d has overtaken row %d", row.N, row.Follows)
		}
	}
	return nil
}
