package memory

import (
	"slices"
	"testing"
)

// Idle statements spill, the oldest first, down to half of the account. More of them spill before a refusal, but never
// one that its session has taken back.
func TestIdleStatementsSpill(t *testing.T) {
	var heap int64
	l := node(&heap)
	a := account(l, Quota{Bytes: -1})
	var spilled []int
	ledgers := make([]Ledger, 7)
	for i := range ledgers {
		ledger := &ledgers[i]
		ledger.Account, heap = a, heap+10*mib
		ledger.Resume()
		sort := Budget{Node: l, Ledger: ledger, WorkMem: 64 * mib}
		sort.Fits(10 * mib)
		sort.Offer(func(int64) bool {
			spilled, heap = append(spilled, i), heap-10*mib
			return true
		})
	}
	a.Park()
	ledgers[0].Resume()
	ledgers[1].Close()
	l.SpillIdle()
	if !slices.Equal(spilled, []int{2, 3}) || a.Used() != 40*mib {
		t.Errorf("%v have spilled, and %d bytes are counted", spilled, a.Used())
	}
	heap += 26 * mib
	if err := new(Charge).Keep(a, mib); err != nil || !slices.Equal(spilled, []int{2, 3, 4}) {
		t.Errorf("%v have spilled: %v", spilled, err)
	}
}
