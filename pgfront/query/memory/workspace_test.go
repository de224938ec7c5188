package memory

import (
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
		wantWait(t, loan(b.hog, Work), WorkspaceBytes, errSpent, patience)

		reader := loan(b.hog, Read)
		reader.Try(mib)
		for _, holder := range []*Account{reader.Account, hog[1].Account} { // others may be waiting for these
			wantWait(t, &Loan{Account: holder, Purpose: Work}, WorkspaceBytes, nil, 0)
		}
	})
}
