package history

import (
	"errors"
	"testing"
	"time"
)

// TestRegisters fails if the check accepts a wrong history, or rejects a right one.
func TestRegisters(t *testing.T) {
	write := func(value string, o Outcome) Access { return Access{Write: true, Value: value, Outcome: o} }
	read := func(value string) Access { return Access{Value: value} }
	a := write("a", Applied)
	for name, c := range map[string]struct {
		ops  []Access // one after another
		want error
	}{
		"in order":             {[]Access{read(""), a, read("a"), write("b", Applied), read("b")}, nil},
		"lost":                 {[]Access{a, read("")}, ErrStale},
		"stale":                {[]Access{a, write("b", Applied), read("a"), read("b")}, ErrStale},
		"refused":              {[]Access{a, write("b", NotApplied), read("a")}, nil},
		"refused, but applied": {[]Access{a, write("b", NotApplied), read("b")}, ErrStale},
		"unknown, not applied": {[]Access{a, write("b", Unknown), read("a")}, nil},
		"unknown, late":        {[]Access{write("b", Unknown), a, read("a"), read("b")}, nil},
		"unknown, then undone": {[]Access{a, write("b", Unknown), read("b"), read("a")}, ErrStale},
	} {
		h := &Registers{byKey: map[string][]Access{}}
		for i, op := range c.ops {
			op.Call, op.done = time.Unix(int64(2*i), 0), time.Unix(int64(2*i+1), 0)
			h.byKey[""] = append(h.byKey[""], op)
		}
		if err := h.Check(t.TempDir()); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
