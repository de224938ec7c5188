package memory

import (
	"cmp"
	"testing"
	"time"
)

// On a full node, long statements wait for each other, but not for those of another role.
func TestWorkspaces(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		borrowAll := func(r *Role) (held []*Loan) {
			for n := loan(r, Work); len(held) < 1000 && n.Try(WorkspaceBytes); n = loan(r, Work) {
				held = append(held, n)
			}
			return held
		}
		hog, other := borrowAll(b.hog), borrowAll(b.other)
		if len(hog) != leastWorkspaces || len(other) != ownWorkspaces {
			t.Fatalf("the roles get %d and %d workspaces", len(hog), len(other))
		}
		time.AfterFunc(time.Second, hog[0].Repay)
		wantWait(t, loan(b.hog, Work), WorkspaceBytes, nil, time.Second)
		time.AfterFunc(time.Second, other[0].Repay)
		wantWait(t, loan(b.other, Work), WorkspaceBytes, nil, time.Second)
		time.AfterFunc(3*patience, hog[2].Account.LeaveWorkspaces)
		wantWait(t, loan(b.hog, Work), WorkspaceBytes, nil, 3*patience)

		reader := loan(b.hog, Read)
		reader.Try(mib)
		for _, holder := range []*Account{reader.Account, hog[1].Account} { // others may be waiting for these
			wantWait(t, &Loan{Account: holder, Purpose: Work}, WorkspaceBytes, nil, 0)
		}
	})
}

// Idle cursors take no slots, but cannot fill a node without a limit, or keep another role out.
func TestIdleCursorsAreBounded(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		declare := func(r *Role) error {
			w := Workspace{Account: r.NewAccount()}
			defer w.Account.LeaveWorkspaces()
			b.heap.Add(allowance)
			return cmp.Or(new(Charge).Count(w.Account, allowance), w.Await(t.Context()))
		}
		b.heap.Store(0)
		open := 0
		for open < 1000 && declare(b.hog) == nil {
			open++
		}
		if err := declare(b.other); err != nil || open < 200 || open > 220 {
			t.Errorf("%d cursors open, and that of another role: %v", open, err)
		}
	})
}

// A statement that spills without a workspace never waits. Only a crowd of them fails, beyond the headroom.
func TestWorkspacesForSpills(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		take := func() error { return (&Workspace{Account: b.hog.NewAccount()}).Take() }
		b.heap.Store(1000 * mib)
		began, taken := time.Now(), 0
		for taken < 1000 && take() == nil {
			taken++
		}
		b.heap.Store(110 * mib)
		if err := take(); err != nil || taken != leastWorkspaces || time.Since(began) > 0 {
			t.Errorf("%d statements spill after %v, and within the headroom: %v", taken, time.Since(began), err)
		}
	})
}
