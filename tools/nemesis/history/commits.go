package history

import (
	"errors"
	"fmt"
	"slices"
	"sync"
)

// ErrLost is the most serious violation that Commits.Check reports.
var ErrLost = errors.New("commits are lost")

// Commits is the record of the numbered rows that PostgreSQL has acknowledged, or shown on a standby.
type Commits struct {
	mu      sync.Mutex // guards durable
	durable map[int64]bool
}

// A Database is what one server has in the end.
type Database struct {
	Marks     []int64 // the numbered rows, in order
	Balances  []int64 // the sums of pgbench's four tables
	Transfers int64   // the transactions of pgbench
}

// Saw records that the rows with these ids were acknowledged or seen.
func (c *Commits) Saw(ids ...int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.durable == nil {
		c.durable = map[int64]bool{}
	}
	for _, id := range ids {
		c.durable[id] = true
	}
}

// Check returns an error if a database lacks a row or has half a transaction, or if nothing was committed.
func (c *Commits) Check(has Database) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var lost []int64
	for id := range c.durable {
		if _, found := slices.BinarySearch(has.Marks, id); !found {
			lost = append(lost, id)
		}
	}
	switch {
	case len(lost) > 0:
		return fmt.Errorf("%w: %d of %d rows, the first of which is %d", ErrLost, len(lost), len(c.durable), slices.Min(lost))
	case slices.Min(has.Balances) != slices.Max(has.Balances):
		return fmt.Errorf("the balances of accounts, tellers, branches and history differ: %v", has.Balances)
	case len(c.durable) == 0 || has.Transfers == 0:
		return errors.New("the clients have committed nothing")
	}
	return nil
}
