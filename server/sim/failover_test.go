package sim

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// Another node must write the catalog soon after its writer is lost: once the lease, a second, has expired.
// Nodes that claim together may collide and back off, which exceeds the limit in about one run of 500. The
// scheduler decides that, so the limit is for the median.
func TestCatalogOutlivesWriter(t *testing.T) {
	for _, loss := range []struct {
		name string
		lose func(*host) (undo func())
		most time.Duration
	}{{"crash", lose, time.Second + 20*roundTrip}, {"cut off", cutOff, 2*time.Second + 20*roundTrip}} {
		t.Run(loss.name, func(t *testing.T) {
			var took []time.Duration
			for range 9 {
				synctest.Test(t, func(t *testing.T) {
					sessions, shut := far(5)
					defer shut()
					writer := 0
					for !sessions[writer].engine.HasClaim(replication.SystemStream) {
						writer++
					}
					defer loss.lose(sessions[writer].process.host)()
					lost := time.Now()
					if _, _, err := sessions[(writer+1)%5].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s"}); err != nil {
						t.Fatal(err)
					}
					took = append(took, time.Since(lost))
				})
			}
			slices.Sort(took)
			if took[len(took)/2] > loss.most || took[len(took)-1] > 5*loss.most {
				t.Errorf("it takes %v", took)
			}
		})
	}
}

// Many sessions may wait for the stream of a writer that dies. They must not hold each other up, also if they are far
// from each other: all of them try when its lease ends.
func TestManyWaitForDeadWriter_Slow(t *testing.T) {
	longtest.Slow(t)
	const lease, waiting = time.Second, 8
	var took []time.Duration
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			sessions, shut := apart(seed, 5, equal)
			defer shut()
			writer := sessions[0]
			_, _, err := writer.catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Replicas: 3, Options: state.Options{Lease: lease}})
			if err == nil {
				_, _, err = writer.claim(t.Context(), "s", engine.Wait)
			}
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			claimed := make(chan time.Time, waiting)
			for i := range waiting {
				go func() {
					if _, _, err := newSession(sessions[1+i%4].process).claim(ctx, "s", engine.Wait); err == nil {
						claimed <- time.Now()
					}
				}()
			}
			time.Sleep(2 * lease)
			defer lose(writer.process.host)()
			lost := time.Now()
			took = append(took, (<-claimed).Sub(lost))
		})
	}
	slices.Sort(took)
	if median, worst := took[len(took)/2], took[len(took)-1]; median > lease+10*roundTrip || worst > 3*lease {
		t.Errorf("the stream has a writer after %v, and after %v at worst", median, worst)
	}
}

// A writer that can send and does not hear must lose the stream when its lease has ended.
func TestDeafWriterLosesStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(4)
		defer shut()
		_, _, err := sessions[3].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}, Options: state.Options{Lease: time.Second}})
		if err == nil {
			_, _, err = sessions[3].claim(t.Context(), "s", engine.Wait)
		}
		if err != nil {
			t.Fatal(err)
		}
		net := sessions[0].process.host.world.net
		for i := range 3 {
			net.cut(i, 3, 1)
			defer net.cut(i, 3, -1)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, _, err := sessions[1].claim(ctx, "s", engine.Wait); err != nil {
			t.Error(err)
		}
	})
}

// Neither must a claim that hears no promise keep others from the stream.
func TestDeafClaimGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(4)
		defer shut()
		_, _, err := sessions[0].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}, Options: state.Options{Lease: time.Second}})
		if err == nil {
			_, _, err = sessions[0].claim(t.Context(), "s", engine.Wait)
		}
		if err == nil {
			_, err = sessions[0].release(t.Context(), "s")
		}
		if err != nil {
			t.Fatal(err)
		}
		net := sessions[0].process.host.world.net
		for i := 1; i < 3; i++ {
			net.cut(i, 0, 1)
			defer net.cut(i, 0, -1)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_, _, _ = sessions[0].claim(ctx, "s", engine.Wait)
		}()
		time.Sleep(roundTrip)
		if _, _, err := sessions[1].claim(ctx, "s", engine.Wait); err != nil {
			t.Error(err)
		}
		cancel()
		<-ended
	})
}

// A node that is far from the catalog must follow it, although some wait for its changes there.
func TestFarNodeFollowsCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(7) // n6 and n7 have no replica of the catalog
		defer shut()
		for range 3 {
			if _, _, err := sessions[0].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: fmt.Sprint("s", time.Now().UnixMicro())}); err != nil {
				t.Fatal(err)
			}
			created := sessions[0].catalog.Snapshot().Version() // the nodes make later changes of their own
			time.Sleep(10 * roundTrip)
			if there := sessions[6].catalog.Snapshot().Version(); there < created {
				t.Errorf("the catalog had version %d, and has %d on n7", created, there)
			}
		}
	})
}

// A claim that reaches only the replica on its own node does not hide the writer from those who look for it.
func TestHoldersNameWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(4)
		defer shut()
		d, _, err := sessions[0].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}, Options: state.Options{Lease: time.Minute}})
		if err == nil {
			_, _, err = sessions[0].claim(t.Context(), "s", engine.Wait)
		}
		if err != nil {
			t.Fatal(err)
		}
		net := sessions[0].process.host.world.net
		net.cut(2, 0, 1)
		net.cut(2, 1, 1)
		defer net.cut(2, 0, -1)
		defer net.cut(2, 1, -1)
		ctx, cancel := context.WithTimeout(t.Context(), 10*roundTrip)
		defer cancel()
		if _, err := sessions[2].engine.Claim(ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Mode: engine.Force, Lease: time.Minute}); err == nil {
			t.Fatal("a claim without a majority succeeds")
		}
		holders, known := sessions[3].engine.Status.Holders(t.Context(), d.ID, d.Config, status.HolderSearch{})
		if !known || !slices.Contains(holders, nodeID(0)) {
			t.Errorf("the writer is on one of %v, known %v", holders, known)
		}
	})
}

// A node that wrote the catalog, and reaches the present writer only through another node, sends its changes there.
func TestFormerWriterSendsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sessions, shut := far(3)
		defer shut()
		create := func(node int, name string) time.Duration {
			began := time.Now()
			if _, _, err := sessions[node].catalog.Statements.CreateStream(t.Context(), state.CreateRequest{Name: name}); err != nil {
				t.Fatalf("n%d: %v", node+1, err)
			}
			return time.Since(began)
		}
		writes := func(node int) bool { return sessions[node].engine.HasClaim(replication.SystemStream) }
		former := slices.IndexFunc([]int{0, 1, 2}, writes)
		present, between := (former+1)%3, (former+2)%3

		join := cutOff(sessions[former].process.host)
		create(present, "a")
		if !writes(present) {
			present, between = between, present
		}
		net := sessions[0].process.host.world.net
		net.cut(former, present, 1)
		net.cut(present, former, 1)
		defer net.clear(former, present)
		defer net.clear(present, former)
		join()
		if took := create(former, "b"); took > 10*time.Second { // it asks the present writer first, which does not answer
			t.Errorf("a change on n%d takes %v: n%d writes the catalog, and n%d reaches both", former+1, took, present+1, between+1)
		}
	})
}
