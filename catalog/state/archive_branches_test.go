package state

import "testing"

func TestBranches(t *testing.T) {
	commit := func(b Branches, from, count uint64) Branches {
		for n := range count {
			b = b.with(Branch{from + n, from + n}).with(Branch{from + n, from + n})
		}
		return b
	}
	for _, shared := range []uint64{0, 3, 2 * branchesKept} {
		original := commit(Branches{}, 1, shared)
		copied := commit(original, 1000, 1)
		for _, test := range []struct {
			what       string
			now, later Branches
			want       bool
		}{
			{"the copy itself", copied, copied, true},
			{"the copy after more starts", copied, commit(copied, 2000, 3), true},
			{"the copy after more starts than are kept", copied, commit(copied, 2000, branchesKept), true},
			{"the original", copied, original, false},
			{"the original after more starts", copied, commit(original, 2000, 3), false},
			{"the others, without an entry that only the survivor had", original.with(Branch{1000, 1000}), commit(original, 2000, 1), true},
		} {
			if got := test.now.MayLeadTo(test.later.Numbers()); got != test.want || len(test.later.List) > branchesKept {
				t.Errorf("%s, with %d shared numbers: %v, %v", test.what, shared, got, test.later)
			}
		}
	}
}
