package memory

import "testing"

// Only a crowd of statements that spill is refused, only on a full node, and not in a role that has few of them.
func TestSpills(t *testing.T) {
	var heap int64
	a := account(node(&heap), Quota{Bytes: -1})
	for _, c := range []struct {
		heap, own, all int64
		refused        bool
	}{
		{80 * mib, 65, 65, true},
		{70 * mib, 900, 900, false},
		{200 * mib, 64, 64, false},
		{200 * mib, 4, 900, false},
	} {
		heap = c.heap
		if err := a.CheckSpills(c.own, c.all); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
