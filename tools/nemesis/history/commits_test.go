package history

import (
	"errors"
	"testing"
)

// TestCommits fails if the check of a PostgreSQL server misses a lost commit, half a transaction or an idle run.
func TestCommits(t *testing.T) {
	for name, has := range map[string]Database{
		"right":      {Marks: []int64{1, 2, 3}, Balances: []int64{5, 5}, Transfers: 1},
		"lost":       {Marks: []int64{1, 2}, Balances: []int64{5, 5}, Transfers: 1},
		"unbalanced": {Marks: []int64{1, 3}, Balances: []int64{5, 6}, Transfers: 1},
		"idle":       {Marks: []int64{1, 3}, Balances: []int64{0, 0}},
	} {
		var c Commits
		c.Saw(1, 3)
		err := c.Check(has)
		if (err == nil) != (name == "right") || errors.Is(err, ErrLost) != (name == "lost") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
