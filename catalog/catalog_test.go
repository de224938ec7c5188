package catalog_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// The catalog must know a node's zone, and the new one after a restart in another zone.
func TestZones(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		for _, zone := range []string{"a", "b"} {
			f.Kill(2)
			f.Zones = map[int]string{2: zone}
			f.Start(2)
			for {
				changed := f.Catalogs[0].Watch()
				if n, _ := f.Catalogs[0].Snapshot().Node("n3"); n.Zone == zone {
					break
				}
				select {
				case <-changed:
				case <-f.Ctx.Done():
					t.Fatalf("zone %s is not announced", zone)
				}
			}
		}
	})
}

// A stream that is created on one node must be visible there at once and on the others
// soon. It must be claimable on every node, and gone after a drop on any node.
func TestStreams(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		for i, c := range f.Catalogs {
			name := fmt.Sprint("s", i)
			d := f.Create(i, name)
			if got, ok := c.Snapshot().Stream(name); !ok || got.ID != d.ID {
				t.Fatalf("created %+v, the snapshot has %+v", d, got)
			}
			if len(d.Config.Members) != 3 || d.Lease != state.LeaseDefault || time.Since(d.CreatedAt) > time.Minute {
				t.Fatalf("created %+v", d)
			}
			claim, err := f.Nodes[i].Engine.Claim(f.Ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Second})
			if err != nil {
				t.Fatalf("claim right after the creation: %v", err)
			}
			claim.Drop()
		}
		f.Agree()
		_, _, err := f.Catalogs[2].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s0"})
		catalogtest.WantKind(t, err, engine.KindExists)
		d, created, err := f.Catalogs[2].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s0", IfNotExists: true})
		if err != nil || created || d.Name != "s0" {
			t.Fatalf("%+v, %v, %v", d, created, err)
		}

		if dropped, err := f.Catalogs[1].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s0"}}); err != nil || !dropped {
			t.Fatal(dropped, err)
		}
		_, err = f.Catalogs[0].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s0"}})
		catalogtest.WantKind(t, err, engine.KindNoStream)
		if dropped, err := f.Catalogs[2].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s0"}, IfExists: true}); err != nil || dropped {
			t.Fatal(dropped, err)
		}
		f.Agree()
		for i, n := range f.Nodes {
			if n.Engine.Replicas.Hosts(d.ID) {
				t.Fatalf("n%d still hosts the dropped stream", i+1)
			}
		}
		if again := f.Create(0, "s0"); again.ID <= d.ID {
			t.Fatalf("stream id %d came after %d", again.ID, d.ID)
		}
	})
}

func TestAlter(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		d := f.Create(0, "a")
		f.Create(0, "b")
		lease := 3 * time.Second
		got, err := f.Catalogs[1].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "a", Rename: "c", Options: state.Options{Lease: lease}})
		if err != nil || got.Name != "c" || got.Lease != lease || got.ID != d.ID {
			t.Fatalf("%+v, %v", got, err)
		}
		_, err = f.Catalogs[2].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "c", Rename: "b"})
		catalogtest.WantKind(t, err, engine.KindExists)
		_, err = f.Catalogs[2].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "a", Rename: "x"})
		catalogtest.WantKind(t, err, engine.KindNoStream)
		long := 2 * state.LeaseMax
		_, err = f.Catalogs[2].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "c", Options: state.Options{Lease: long}})
		catalogtest.WantKind(t, err, engine.KindInvalid)
		f.Agree()
	})
}

func TestCreateRefused(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		for _, req := range []state.CreateRequest{
			{Name: ""},
			{Name: string(make([]byte, 64))},
			{Name: "a\xffb"},
			{Name: "a\x00b"},
			{Name: "s", Replicas: 4},
			{Name: "s", Replicas: -1},
			{Name: "s", Members: []string{"n1", "n9"}},
			{Name: "s", Members: []string{"n1", "n1"}},
			{Name: "s", Members: []string{}},
			{Name: "s", Members: []string{"n1"}, Replicas: 2},
			{Name: "s", Options: state.Options{Lease: time.Millisecond}},
			{Name: "s", Options: state.Options{Lease: 2 * time.Hour}},
		} {
			_, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, req)
			if e := catalogtest.WantKind(t, err, engine.KindInvalid); e.Detail == "" {
				t.Fatalf("%+v is refused without a reason", req)
			}
		}
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n3"}})
		if err != nil || !slices.Equal(d.Config.Members, []replication.NodeID{f.Nodes[2].Peer.ID}) {
			t.Fatalf("%+v, %v", d, err)
		}
	})
}

// Streams with fewer replicas than there are nodes must be spread evenly.
func TestPlacement(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 4)
		count := make(map[replication.NodeID]int)
		for i := range 40 {
			for _, m := range f.Create(0, fmt.Sprint("s", i)).Config.Members {
				count[m]++
			}
		}
		for id, n := range count {
			if n != 30 {
				t.Fatalf("node %v has %d of 120 replicas", id, n)
			}
		}
	})
}

func TestNodesAreAnnounced(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		for i, c := range f.Catalogs {
			<-c.Announced()
			n, _ := c.Snapshot().Node(f.Nodes[i].Peer.Name)
			if n.SQLAddr != "sql of "+n.Name || n.PeerAddr != f.Nodes[i].Peer.Addr || n.Version != "test" {
				t.Fatalf("%+v", n)
			}
		}
		f.Agree()
	})
}

// If many clients on all nodes create the same name at once, exactly one must succeed.
func TestOneWins(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		for round := range 5 {
			name := fmt.Sprint("s", round)
			winners := make(chan replication.StreamID, 30)
			var wg sync.WaitGroup
			for i := range 30 {
				wg.Go(func() {
					d, created, err := f.Catalogs[i%3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: name})
					switch {
					case err == nil && created:
						winners <- d.ID
					case engine.KindOf(err) != engine.KindExists:
						t.Errorf("create: %v, %v", created, err)
					}
				})
			}
			wg.Wait()
			if len(winners) != 1 {
				t.Fatalf("%d created %q", len(winners), name)
			}
		}
		f.Agree()
	})
}

// The loss of a node, even of the writer of the system stream, must not prevent changes
// for longer than its lease.
func TestHolderDies(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		f.Create(0, "before")
		for i := range f.Catalogs {
			f.Kill(i)
			other := (i + 1) % 3
			start := time.Now()
			f.Create(other, fmt.Sprint("without", i+1))
			if took := time.Since(start); took > 30*time.Second {
				t.Fatalf("a change took %v after the loss of n%d", took, i+1)
			}
			f.Start(i)
			s := f.Agree()
			if s.Len() != i+2 {
				t.Fatalf("%d streams", s.Len())
			}
		}
	})
}

// A change that no node can make must end with an error that says that it was not made.
func TestNoQuorum(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		f.Create(0, "a")
		f.Kill(1)
		f.Kill(2)
		ctx, cancel := context.WithTimeout(f.Ctx, 300*time.Millisecond)
		defer cancel()
		_, _, err := f.Catalogs[0].Statements.CreateStream(ctx, state.CreateRequest{Name: "b"})
		if k := engine.KindOf(err); k != engine.KindCancelled && k != engine.KindUnknown {
			t.Fatal(err)
		}
		if _, ok := f.Catalogs[0].Snapshot().Stream("a"); !ok {
			t.Fatal("without a quorum the catalog cannot even be read")
		}
	})
}

// After a restart of all nodes, the catalog must be unchanged.
func TestRestart(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		for i := range 20 {
			f.Create(i%3, fmt.Sprint("s", i))
		}
		before := catalogtest.Describe(f.Agree())
		for i := range f.Catalogs {
			f.Close(i)
			f.Nodes[i].Stop()
		}
		for i := range f.Catalogs {
			f.Start(i)
		}
		if after := catalogtest.Describe(f.Agree()); after != before {
			t.Fatalf("before:\n%s\nafter:\n%s", before, after)
		}
		for d := range f.Catalogs[0].Snapshot().Streams() {
			if !f.Nodes[0].Engine.Replicas.Hosts(d.ID) {
				t.Fatalf("stream %q is not hosted after a restart", d.Name)
			}
		}
		f.Create(1, "after")
	})
}

// processorTime returns the processor time that this process has used so far. Unlike
// elapsed time, it does not depend on other programs on the machine.
func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// The cost of creating a stream must not grow with the number of streams.
func TestManyStreams_Slow(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("creates thousands of streams")
	}
	const streams, workers = 3000, 32
	f := catalogtest.New(t, 3)
	create := func(from, to int) time.Duration {
		start := processorTime(t)
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() {
				for i := from + w; i < to; i += workers {
					if _, _, err := f.Catalogs[i%3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: fmt.Sprintf("s%05d", i)}); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()
		return processorTime(t) - start
	}
	first := create(0, streams/10)
	middle := create(streams/10, streams*9/10)
	last := create(streams*9/10, streams)
	t.Logf("%d streams: %v each; the first tenth took %v, the last %v", streams, (first+middle+last)/streams, first, last)
	if s := f.Agree(); s.Len() != streams {
		t.Fatalf("%d streams", s.Len())
	}
	if last > 10*first {
		t.Errorf("the last tenth took %v, the first %v", last, first)
	}
}
