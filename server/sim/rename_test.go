package sim

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A stream on n6, n7 and n8 is written on n8, and renamed on n1. The catalog is on n1 to n5, and n8 does not hear from it any more.
// Nothing may be acknowledged on n8 under the old name after that: it may belong to another stream.
type renaming struct {
	t        *testing.T
	sessions []*session
	warned   bool // the RENAME says that n8 may not know
}

const near = 5 * time.Millisecond

func renamed(t *testing.T, lease time.Duration, trip func(from, to int) time.Duration, during func(*renaming)) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := apart(0, 8, trip)
		defer shut()
		if _, _, err := sessions[0].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Members: []string{"n6", "n7", "n8"}, Options: state.Options{Lease: lease}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		r := &renaming{t: t, sessions: sessions}
		during(r)
		written := make(chan error, 1)
		if _, err := sessions[7].insert(t.Context(), "s", [][]byte{[]byte("1")}, func(a engine.AppendResult) { written <- a.Err }); err == nil && <-written == nil && !r.warned {
			t.Error("an entry is acknowledged under a name that the stream has lost")
		}
		for i := range sessions {
			for j := range sessions {
				sessions[0].process.host.world.net.clear(i, j)
			}
		}
	})
}

// cut separates nodes, in one direction; join ends that. Nodes are numbered from 1.
func (r *renaming) cut(from, to int)  { r.sessions[0].process.host.world.net.cut(from-1, to-1, 1) }
func (r *renaming) join(from, to int) { r.sessions[0].process.host.world.net.cut(from-1, to-1, -1) }

func (r *renaming) cutCatalog() {
	for i := range 5 {
		r.cut(i+1, 8)
	}
}

// rename gives the name to another stream.
func (r *renaming) rename() {
	c := r.sessions[0].catalog
	_, err := c.Statements.AlterStream(r.t.Context(), catalog.AlterRequest{Name: "s", Rename: "other"})
	if _, r.warned = errors.AsType[*catalog.UnheardError](err); err == nil || r.warned {
		_, _, err = c.Statements.CreateStream(r.t.Context(), state.CreateRequest{Name: "s"})
	}
	if err != nil {
		r.t.Error(err)
	}
}

// claim claims the stream on n8 in the background.
func (r *renaming) claim() (ended chan struct{}) {
	ended = make(chan struct{})
	go func() {
		defer close(ended)
		ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Second)
		defer cancel()
		_, _, _ = r.sessions[7].claim(ctx, "s", engine.Wait) // what counts is the insert after it
	}()
	return ended
}

// The claim has looked the name up, and has got its promises. But the replicas have forgotten it when the name
// changes, so that change does not wait.
func TestRenameDuringSlowClaim(t *testing.T) {
	renamed(t, 10*time.Second, equal, func(r *renaming) {
		claimed := r.claim()
		time.Sleep(2*roundTrip - roundTrip/4) // the promises are on their way
		r.cut(8, 6)
		r.cut(8, 7)
		time.Sleep(2 * roundTrip)
		r.cutCatalog()
		r.rename()
		r.join(8, 6)
		r.join(8, 7)
		<-claimed
	})
}

// The answers of n6 and n7 are on their way for so long that their promises hold off nobody any more when the name changes.
func TestRenameDuringSlowPromise(t *testing.T) {
	const way = 700 * time.Millisecond
	var slow atomic.Bool
	trip := func(from, to int) time.Duration {
		if slow.Load() && (from == 5 || from == 6) && to == 7 {
			return 2 * way
		}
		return near
	}
	renamed(t, 10*time.Second, trip, func(r *renaming) {
		claimed := r.claim()
		time.Sleep(near + near/4) // the Prepare is on its way
		slow.Store(true)
		time.Sleep(near)
		slow.Store(false)
		r.cut(8, 6)
		r.cut(8, 7)
		time.Sleep(way + near) // the claim has looked the name up again
		r.cutCatalog()
		go func() {
			time.Sleep(4 * near)
			r.join(8, 6)
			r.join(8, 7)
		}()
		r.rename()
		<-claimed
	})
}

// n8 has gone while it claimed the stream. A change of the name must not wait for it for long.
func TestRenameAfterAbandonedClaim(t *testing.T) {
	renamed(t, 10*time.Second, allNear, func(r *renaming) {
		claimed := r.claim()
		time.Sleep(near + near/4) // the Prepare is on its way
		for n := 1; n < 8; n++ {
			r.cut(8, n)
			r.cut(n, 8)
		}
		<-claimed
		began := time.Now()
		r.rename()
		if r.warned || time.Since(began) > 2*time.Second {
			r.t.Errorf("a RENAME takes %v, warned: %v", time.Since(began), r.warned)
		}
	})
}

// The name changes before any replica but the one on n8 has heard of the claim.
func TestRenameBeforePromise(t *testing.T) {
	const far = 150 * time.Millisecond
	trip := func(from, to int) time.Duration {
		if from >= 5 && to >= 5 {
			return far
		}
		return near
	}
	renamed(t, 10*time.Second, trip, func(r *renaming) {
		claimed := r.claim()
		time.Sleep(far + 2*near) // the Prepare is on its way
		r.cutCatalog()
		r.rename()
		<-claimed
	})
}

func allNear(_, _ int) time.Duration { return near }

// The lease that Begin grants ends before its answers arrive.
func TestRenameAfterShortLease(t *testing.T) {
	renamed(t, 100*time.Millisecond, allNear, func(r *renaming) {
		claimed := r.claim()
		time.Sleep(2*near + near/5)
		r.cut(6, 8)
		r.cut(7, 8)
		time.Sleep(2 * near)
		r.cut(8, 6)
		r.cut(8, 7)
		r.cutCatalog()
		time.Sleep(100 * time.Millisecond)
		r.rename()
		for _, n := range []int{6, 7} {
			r.join(n, 8)
			r.join(8, n)
		}
		<-claimed
	})
}

// n6 has promised, and restarts before the claim begins there. n7 has never heard of the claim.
func TestRenameAfterRestart(t *testing.T) {
	renamed(t, 10*time.Second, allNear, func(r *renaming) {
		claimed := r.claim()
		r.cut(8, 7)
		time.Sleep(2*near - near/5)
		r.cut(8, 6)
		time.Sleep(2 * near)
		r.cutCatalog()
		lose(r.sessions[5].process.host)()
		time.Sleep(2 * near)
		r.rename()
		r.join(8, 6)
		<-claimed
	})
}

// The lease has ended when the name changes, and then the writer gets it back.
func TestRenameWithoutLease(t *testing.T) {
	renamed(t, time.Second, allNear, func(r *renaming) {
		<-r.claim()
		r.cutCatalog()
		for _, n := range []int{6, 7} {
			r.cut(n, 8)
			r.cut(8, n)
		}
		time.Sleep(1500 * time.Millisecond)
		r.rename()
		for _, n := range []int{6, 7} {
			r.join(n, 8)
			r.join(8, n)
		}
		time.Sleep(500 * time.Millisecond)
	})
}

// A newer claim has the promises of a majority when the name changes, and then gives up. The writer goes on with n7, which it
// could not reach before. Its lease outlasts the RENAME, which would be right to succeed after that.
func TestRenameDuringFailedClaim(t *testing.T) {
	renamed(t, time.Minute, allNear, func(r *renaming) {
		r.cut(7, 8)
		r.cut(8, 7)
		<-r.claim()
		time.Sleep(time.Second)
		r.cutCatalog()
		d, _ := r.sessions[0].catalog.Snapshot().Stream("s")
		ctx, cancel := context.WithTimeout(r.t.Context(), 200*time.Millisecond)
		defer cancel()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = r.sessions[0].engine.Claim(ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Mode: engine.Force, Lease: 10 * time.Second})
		}()
		time.Sleep(10 * near)
		r.rename()
		if !r.warned {
			r.t.Error("the name is said to have changed for all")
		}
		<-ended
		time.Sleep(700 * time.Millisecond)
		r.join(7, 8)
		r.join(8, 7)
		time.Sleep(2 * time.Second)
	})
}

// n8 has missed the change of the name, and wins the stream that had it. The claim must end with the one that has it now.
func TestClaimByOutdatedName(t *testing.T) {
	stageScene(t, calm(8, allNear), func(s *scene) {
		s.createWritten(6, 7, 8)
		mend := s.deafen(8, 1, 2, 3, 4, 5)
		_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Rename: "other"})
		s.must(err)
		want := s.create(time.Second, 1, 2, 3)
		time.AfterFunc(500*time.Millisecond, mend)
		if _, got, err := s.on(8).claim(s.withTimeout(), "s", engine.Wait); err != nil || got.ID != want.ID {
			s.Errorf("n8 claims stream %d, and the name means %d: %v", got.ID, want.ID, err)
		}
	})
}

// The lease of n8's writer has expired, so a change of the name does not wait for n8, which misses it. The writer still
// reaches the members, but must not append under the former name.
func TestExpiredWriterChecksName(t *testing.T) {
	stageScene(t, calm(8, allNear), func(s *scene) {
		s.create(time.Second, 6, 7, 8)
		_, writer := s.lead(8)
		s.elapse(2 * time.Second)
		mend := s.deafen(8, 1, 2, 3, 4, 5, 6, 7)
		s.renameOn(1)
		time.AfterFunc(100*time.Millisecond, mend)
		if err := s.tryAppend(writer); engine.KindOf(err) != engine.KindNoStream {
			s.Errorf("the append under the former name ends with %v", err)
		}
	})
}
