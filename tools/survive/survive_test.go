package main

import (
	"errors"
	"testing"
	"time"
)

// TestCheck fails if the check accepts a wrong history, or rejects a right one.
func TestCheck(t *testing.T) {
	write := func(value string, o outcome) operation { return operation{write: true, value: value, outcome: o} }
	read := func(value string) operation { return operation{value: value} }
	a := write("a", succeeded)
	for name, c := range map[string]struct {
		ops  []operation // one after another
		want error
	}{
		"in order":             {[]operation{read(""), a, read("a"), write("b", succeeded), read("b")}, nil},
		"lost":                 {[]operation{a, read("")}, errStale},
		"stale":                {[]operation{a, write("b", succeeded), read("a"), read("b")}, errStale},
		"refused":              {[]operation{a, write("b", refused), read("a")}, nil},
		"refused, but applied": {[]operation{a, write("b", refused), read("b")}, errStale},
		"unknown, not applied": {[]operation{a, write("b", unknown), read("a")}, nil},
		"unknown, late":        {[]operation{write("b", unknown), a, read("a"), read("b")}, nil},
		"unknown, then undone": {[]operation{a, write("b", unknown), read("b"), read("a")}, errStale},
	} {
		h := newHistory()
		for i, op := range c.ops {
			op.call, op.done = time.Unix(int64(2*i), 0), time.Unix(int64(2*i+1), 0)
			h.byKey[""] = append(h.byKey[""], op)
		}
		if err := h.check(t.TempDir()); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// TestMutants fails if the line that a mutant changes is gone.
func TestMutants(t *testing.T) {
	for name, e := range examples {
		if _, err := e.mutant.patch("../.."); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestContents fails if the check of a PostgreSQL server misses a lost commit, half a transaction or an idle run.
func TestContents(t *testing.T) {
	for name, has := range map[string]contents{
		"right":      {marks: []int64{1, 2, 3}, balances: []int64{5, 5}, transfers: 1},
		"lost":       {marks: []int64{1, 2}, balances: []int64{5, 5}, transfers: 1},
		"unbalanced": {marks: []int64{1, 3}, balances: []int64{5, 6}, transfers: 1},
		"idle":       {marks: []int64{1, 3}, balances: []int64{0, 0}},
	} {
		err := has.check(map[int64]bool{1: true, 3: true})
		if (err == nil) != (name == "right") || errors.Is(err, errLost) != (name == "lost") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
