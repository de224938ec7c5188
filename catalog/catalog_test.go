package catalog_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// fixture is a cluster with a catalog on each node.
type fixture struct {
	*enginetest.Cluster
	t        testing.TB
	ctx      context.Context
	catalogs []*catalog.Catalog // nil while the node is down
	founders int                // the other nodes join later
	abroad   abroad
	refused  chan error     // gets the errors with which nodes end; nil: they fail the test
	zones    map[int]string // of nodes, by their index
	saves    int            // Config.SaveEvery and Config.KeepChanges of the catalogs

	keepBytes int           // their Config.KeepBytes
	savePause time.Duration // their Config.SavePause; 0 is an hour, so that tests decide what is saved
}

func newFixture(t testing.TB, n int) *fixture { return foundedBy(t, n, n, 0) }

// foundedBy makes n nodes, and opens the catalogs of the first ones, the founders. They are saved and trimmed
// after so many changes; 0 is the default.
func foundedBy(t testing.TB, n, founders, saves int) *fixture {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{Cluster: enginetest.New(t, n), t: t, ctx: ctx, catalogs: make([]*catalog.Catalog, n), founders: founders, saves: saves}
	for i := range founders {
		f.open(i)
	}
	t.Cleanup(func() {
		for i := range n {
			f.close(i)
		}
	})
	return f
}

// open opens the catalog of a running node.
func (f *fixture) open(i int) {
	f.t.Helper()
	var founders []state.Node
	for _, n := range f.Nodes[:f.founders] {
		founders = append(founders, state.Node{ID: n.Peer.ID, Name: n.Peer.Name})
	}
	n := f.Nodes[i]
	c, err := catalog.Open(catalog.Config{
		Engine: n.Engine, Meta: n.Store, Peers: n.Net, Founders: founders, Others: f.ids, Random: rand.Uint64, Lease: 500 * time.Millisecond, Number: 1, Ask: f.abroad.ask,
		SavePause: cmp.Or(f.savePause, time.Hour),
		SaveEvery: f.saves, KeepChanges: f.saves, KeepBytes: f.keepBytes, Alive: f.alive(i), Links: n.Net.Changed,
		Self: state.Node{ID: n.Peer.ID, Name: n.Peer.Name, PeerAddr: n.Peer.Addr, SQLAddr: "sql of " + n.Peer.Name, Version: "test", Zone: f.zones[i]},
		OnFatal: func(err error) {
			if f.refused != nil && engine.KindOf(err) != engine.KindShuttingDown {
				f.refused <- err
				return
			}
			if engine.KindOf(err) != engine.KindShuttingDown { // kill closes the engine before the catalog
				f.t.Errorf("catalog of %s: %v", n.Peer.Name, err)
			}
		},
	})
	if err != nil {
		f.t.Fatal(err)
	}
	f.catalogs[i] = c
	n.Handle(c.ServeCall)
}

// alive reports which nodes are connected to a node.
func (f *fixture) alive(i int) func(replication.NodeID) bool {
	self, net := f.Nodes[i].Peer.ID, f.Nodes[i].Net
	return func(id replication.NodeID) bool { return id == self || net.Connected(id) }
}

// ids lists the nodes, whether they belong to the cluster or not.
func (f *fixture) ids() (ids []replication.NodeID) {
	for _, n := range f.Nodes {
		ids = append(ids, n.Peer.ID)
	}
	return ids
}

func (f *fixture) close(i int) {
	if c := f.catalogs[i]; c != nil {
		f.catalogs[i] = nil
		if err := c.Close(); err != nil {
			f.t.Errorf("close the catalog of n%d: %v", i+1, err)
		}
	}
}

// kill stops a node without releasing its claims: they expire.
func (f *fixture) kill(i int) {
	f.Nodes[i].Stop()
	f.close(i)
}

func (f *fixture) start(i int) {
	f.Nodes[i].Start()
	f.open(i)
}

func (f *fixture) create(i int, name string) state.Desc {
	f.t.Helper()
	d, created, err := f.catalogs[i].CreateStream(f.ctx, state.CreateRequest{Name: name})
	if err != nil || !created {
		f.t.Fatalf("create %q on n%d: created %v, %v", name, i+1, created, err)
	}
	return d
}

// agree waits until all running nodes have the same catalog.
func (f *fixture) agree() *state.Snapshot {
	f.t.Helper()
	for _, c := range f.catalogs {
		if c != nil {
			<-c.Announced() // otherwise a node may not have announced itself yet
		}
	}
	var first *state.Snapshot
	for i, c := range f.catalogs {
		if c == nil {
			continue
		}
		s, err := c.Refresh(f.ctx)
		if err != nil {
			f.t.Fatal(err)
		}
		if first == nil {
			first = s
			continue
		}
		if a, b := describe(first), describe(s); a != b {
			if s.Version() > first.Version() { // the nodes have made a change of their own meanwhile
				return f.agree()
			}
			f.t.Fatalf("the catalog of n%d is\n%s\nnot\n%s", i+1, b, a)
		}
	}
	return first
}

func describe(s *state.Snapshot) string {
	var b strings.Builder
	for d := range s.Streams() {
		d.Named = 0 // Named depends on the node's start
		fmt.Fprintln(&b, d)
	}
	for _, n := range s.Nodes() {
		fmt.Fprintln(&b, n.ID, n.Name, n.SQLAddr)
	}
	return b.String()
}

func wantKind(t testing.TB, err error, kind engine.Kind) *engine.Error {
	t.Helper()
	var e *engine.Error
	if !errors.As(err, &e) || e.Kind != kind {
		t.Fatalf("error %v, want kind %q", err, kind)
	}
	return e
}

// The catalog must know a node's zone, and the new one after a restart in another zone.
func TestZones(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	for _, zone := range []string{"a", "b"} {
		f.kill(2)
		f.zones = map[int]string{2: zone}
		f.start(2)
		for {
			changed := f.catalogs[0].Watch()
			if n, _ := f.catalogs[0].Snapshot().Node("n3"); n.Zone == zone {
				break
			}
			select {
			case <-changed:
			case <-f.ctx.Done():
				t.Fatalf("zone %s is not announced", zone)
			}
		}
	}
}

// A stream that is created on one node must be visible there at once and on the others
// soon. It must be claimable on every node, and gone after a drop on any node.
func TestStreams(t *testing.T) {
	f := newFixture(t, 3)
	for i, c := range f.catalogs {
		name := fmt.Sprint("s", i)
		d := f.create(i, name)
		if got, ok := c.Snapshot().Stream(name); !ok || got.ID != d.ID {
			t.Fatalf("created %+v, the snapshot has %+v", d, got)
		}
		if len(d.Config.Members) != 3 || d.Lease != state.LeaseDefault || time.Since(d.CreatedAt) > time.Minute {
			t.Fatalf("created %+v", d)
		}
		claim, err := f.Nodes[i].Engine.Claim(f.ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Second})
		if err != nil {
			t.Fatalf("claim right after the creation: %v", err)
		}
		claim.Drop()
	}
	f.agree()
	_, _, err := f.catalogs[2].CreateStream(f.ctx, state.CreateRequest{Name: "s0"})
	wantKind(t, err, engine.KindExists)
	d, created, err := f.catalogs[2].CreateStream(f.ctx, state.CreateRequest{Name: "s0", IfNotExists: true})
	if err != nil || created || d.Name != "s0" {
		t.Fatalf("%+v, %v, %v", d, created, err)
	}

	if dropped, err := f.catalogs[1].DropStream(f.ctx, "s0", false); err != nil || !dropped {
		t.Fatal(dropped, err)
	}
	_, err = f.catalogs[0].DropStream(f.ctx, "s0", false)
	wantKind(t, err, engine.KindNoStream)
	if dropped, err := f.catalogs[2].DropStream(f.ctx, "s0", true); err != nil || dropped {
		t.Fatal(dropped, err)
	}
	f.agree()
	for i, n := range f.Nodes {
		if n.Engine.Hosts(d.ID) {
			t.Fatalf("n%d still hosts the dropped stream", i+1)
		}
	}
	if again := f.create(0, "s0"); again.ID <= d.ID {
		t.Fatalf("stream id %d came after %d", again.ID, d.ID)
	}
}

func TestAlter(t *testing.T) {
	f := newFixture(t, 3)
	d := f.create(0, "a")
	f.create(0, "b")
	lease := 3 * time.Second
	got, err := f.catalogs[1].AlterStream(f.ctx, catalog.AlterRequest{Name: "a", Rename: "c", Lease: &lease})
	if err != nil || got.Name != "c" || got.Lease != lease || got.ID != d.ID {
		t.Fatalf("%+v, %v", got, err)
	}
	_, err = f.catalogs[2].AlterStream(f.ctx, catalog.AlterRequest{Name: "c", Rename: "b"})
	wantKind(t, err, engine.KindExists)
	_, err = f.catalogs[2].AlterStream(f.ctx, catalog.AlterRequest{Name: "a", Rename: "x"})
	wantKind(t, err, engine.KindNoStream)
	long := 2 * state.LeaseMax
	_, err = f.catalogs[2].AlterStream(f.ctx, catalog.AlterRequest{Name: "c", Lease: &long})
	wantKind(t, err, engine.KindInvalid)
	f.agree()
}

func TestCreateRefused(t *testing.T) {
	f := newFixture(t, 3)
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
		{Name: "s", Lease: time.Millisecond},
		{Name: "s", Lease: 2 * time.Hour},
	} {
		_, _, err := f.catalogs[0].CreateStream(f.ctx, req)
		if e := wantKind(t, err, engine.KindInvalid); e.Detail == "" {
			t.Fatalf("%+v is refused without a reason", req)
		}
	}
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n3"}})
	if err != nil || !slices.Equal(d.Config.Members, []replication.NodeID{f.Nodes[2].Peer.ID}) {
		t.Fatalf("%+v, %v", d, err)
	}
}

// Streams with fewer replicas than there are nodes must be spread evenly.
func TestPlacement(t *testing.T) {
	f := newFixture(t, 4)
	count := make(map[replication.NodeID]int)
	for i := range 40 {
		for _, m := range f.create(0, fmt.Sprint("s", i)).Config.Members {
			count[m]++
		}
	}
	for id, n := range count {
		if n != 30 {
			t.Fatalf("node %v has %d of 120 replicas", id, n)
		}
	}
}

func TestNodesAreAnnounced(t *testing.T) {
	f := newFixture(t, 3)
	for i, c := range f.catalogs {
		<-c.Announced()
		n, _ := c.Snapshot().Node(f.Nodes[i].Peer.Name)
		if n.SQLAddr != "sql of "+n.Name || n.PeerAddr != f.Nodes[i].Peer.Addr || n.Version != "test" {
			t.Fatalf("%+v", n)
		}
	}
	f.agree()
}

// If many clients on all nodes create the same name at once, exactly one must succeed.
func TestOneWins(t *testing.T) {
	f := newFixture(t, 3)
	for round := range 5 {
		name := fmt.Sprint("s", round)
		winners := make(chan replication.StreamID, 30)
		var wg sync.WaitGroup
		for i := range 30 {
			wg.Go(func() {
				d, created, err := f.catalogs[i%3].CreateStream(f.ctx, state.CreateRequest{Name: name})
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
	f.agree()
}

// The loss of a node, even of the writer of the system stream, must not prevent changes
// for longer than its lease.
func TestHolderDies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	f.create(0, "before")
	for i := range f.catalogs {
		f.kill(i)
		other := (i + 1) % 3
		start := time.Now()
		f.create(other, fmt.Sprint("without", i+1))
		if took := time.Since(start); took > 30*time.Second {
			t.Fatalf("a change took %v after the loss of n%d", took, i+1)
		}
		f.start(i)
		s := f.agree()
		if s.Len() != i+2 {
			t.Fatalf("%d streams", s.Len())
		}
	}
}

// A change that no node can make must end with an error that says that it was not made.
func TestNoQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	f.create(0, "a")
	f.kill(1)
	f.kill(2)
	ctx, cancel := context.WithTimeout(f.ctx, 300*time.Millisecond)
	defer cancel()
	_, _, err := f.catalogs[0].CreateStream(ctx, state.CreateRequest{Name: "b"})
	if k := engine.KindOf(err); k != engine.KindCancelled && k != engine.KindUnknown {
		t.Fatal(err)
	}
	if _, ok := f.catalogs[0].Snapshot().Stream("a"); !ok {
		t.Fatal("without a quorum the catalog cannot even be read")
	}
}

// After a restart of all nodes, the catalog must be unchanged.
func TestRestart(t *testing.T) {
	f := newFixture(t, 3)
	for i := range 20 {
		f.create(i%3, fmt.Sprint("s", i))
	}
	before := describe(f.agree())
	for i := range f.catalogs {
		f.close(i)
		f.Nodes[i].Stop()
	}
	for i := range f.catalogs {
		f.start(i)
	}
	if after := describe(f.agree()); after != before {
		t.Fatalf("before:\n%s\nafter:\n%s", before, after)
	}
	for d := range f.catalogs[0].Snapshot().Streams() {
		if !f.Nodes[0].Engine.Hosts(d.ID) {
			t.Fatalf("stream %q is not hosted after a restart", d.Name)
		}
	}
	f.create(1, "after")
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
func TestManyStreams(t *testing.T) {
	if testing.Short() {
		t.Skip("creates thousands of streams")
	}
	const streams, workers = 3000, 32
	f := newFixture(t, 3)
	create := func(from, to int) time.Duration {
		start := processorTime(t)
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() {
				for i := from + w; i < to; i += workers {
					if _, _, err := f.catalogs[i%3].CreateStream(f.ctx, state.CreateRequest{Name: fmt.Sprintf("s%05d", i)}); err != nil {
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
	if s := f.agree(); s.Len() != streams {
		t.Fatalf("%d streams", s.Len())
	}
	if last > 10*first {
		t.Errorf("the last tenth took %v, the first %v", last, first)
	}
}
