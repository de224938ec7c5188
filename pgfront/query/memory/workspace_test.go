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

// A statement waits for as long as those before it compute. It ends no stuck reader, and does not wait twice.
func TestWorkspacesInUse(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		var holder Workspace
		for range leastWorkspaces {
			holder = Workspace{Account: b.hog.NewAccount()}
			if err := holder.Await(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		go func() {
			for range 100 {
				<-time.After(time.Second)
				holder.NoteProgress()
				if b.Awaited() > 0 {
					t.Error("stuck readers have to make room for a workspace")
				}
			}
		}()
		waiter, began := Workspace{Account: b.hog.NewAccount()}, time.Now()
		for range 2 {
			if err := waiter.Await(t.Context()); err != errSpent || time.Since(began).Truncate(time.Second) != 100*time.Second+patience {
				t.Errorf("got %v after %v", err, time.Since(began))
			}
		}
	})
}

// The places that each role has beyond the floor keep only its own statements waiting.
func TestWorkspacesOfAnotherRole(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		for range leastWorkspaces {
			loan(b.hog, Work).Try(WorkspaceBytes)
		}
		var holder Workspace
		for range ownWorkspaces {
			holder = Workspace{Account: b.other.NewAccount()}
			if err := holder.Await(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		go func() {
			for range 100 {
				<-time.After(time.Second)
				holder.NoteProgress()
			}
			holder.Repay()
		}()
		wantWait(t, loan(b.hog, Work), WorkspaceBytes, errSpent, patience)
		wantWait(t, loan(b.other, Work), WorkspaceBytes, nil, 100*time.Second-patience)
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
