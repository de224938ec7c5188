package memory

import "testing"

const mib = 1 << 20

// node has a limit of 100 MiB, and a heap that the test sets.
func node(heap *int64) *Limit {
	size := func() int64 { return *heap }
	return &Limit{Bytes: 100 * mib, Heap: size, Live: size, Collect: func() {}}
}

func account(l *Limit, q Quota) *Account { return l.NewRole(func() Quota { return q }).NewAccount() }

// The role that has filled the heap must leave the last quarter to others, even if it was counted much too low.
func TestReserve(t *testing.T) {
	var heap int64
	l := node(&heap)
	hog, other, super := account(l, Quota{Bytes: -1}), account(l, Quota{Bytes: -1}), account(l, Quota{Bytes: -1, Superuser: true})
	keeps := func(a *Account, bytes int64) bool { return new(Charge).Keep(a, bytes) == nil }
	if !keeps(hog, 20*mib) {
		t.Fatal("refused on an empty heap")
	}
	heap = 76 * mib
	if keeps(hog, mib) || hog.Role().Used() != 20*mib {
		t.Errorf("the role uses the reserve, or keeps the refused charge: it has %d bytes", hog.Role().Used())
	}
	if !keeps(other, 5*mib) || !keeps(super, 20*mib) {
		t.Error("another role cannot use the reserve")
	}
	heap = 100 * mib
	if keeps(other, mib) || keeps(super, mib) {
		t.Error("the limit of the node does not hold")
	}
}

// Open COPYs keep their buffers until they should yield. They must not fill the quota, although the node has room.
func TestYieldWithinQuota(t *testing.T) {
	a := account(node(new(int64)), Quota{Bytes: 8 * mib})
	for !a.Role().ShouldYield() {
		if err := new(Charge).Keep(a, mib/2); err != nil {
			t.Fatal(err)
		}
	}
	if err := new(Charge).Keep(a, 5*mib); err != nil {
		t.Errorf("another statement of the role: %v", err)
	}
}

// An operator that can use files must leave room for one that cannot, and one that starts again is counted once.
func TestBudgetWithinQuota(t *testing.T) {
	l := node(new(int64))
	a := account(l, Quota{Bytes: 8 * mib})
	ledger := Ledger{Account: a}
	for range 3 {
		sort := Budget{Node: l, Ledger: &ledger, WorkMem: 64 * mib, What: "sort"}.At(1)
		for sort.Fits(budgetStep) {
		}
		if used := a.Role().Used(); used != 4*mib {
			t.Fatalf("the sort keeps %d bytes, want half of the quota", used)
		}
	}
	array := Budget{Node: l, Ledger: &ledger, WorkMem: 64 * mib, What: "array", Grows: true}
	if err := array.AddBytes(4 * mib); err != nil {
		t.Error(err)
	}
	if array.AddBytes(budgetStep) == nil {
		t.Error("the quota is exceeded")
	}
	ledger.Close()
	if err := ledger.Set(2, mib, 0); err != nil || a.Role().Used() != 0 {
		t.Errorf("%d bytes are counted after the statement: %v", a.Role().Used(), err)
	}
}

// Neither the padding of the heap nor garbage fails a statement, however soon the garbage is back.
func TestOnlyHeldBytesRefuse(t *testing.T) {
	var heap int64
	l := node(&heap)
	l.Padding, l.Live, l.Collect = 64*mib, func() int64 { return 120 * mib }, func() { heap = 120 * mib }
	a := account(l, Quota{Bytes: -1})
	for range 3 {
		heap = 200 * mib
		if err := new(Charge).Keep(a, 10*mib); err != nil {
			t.Error(err)
		}
	}
}
