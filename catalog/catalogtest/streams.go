package catalogtest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Create creates a stream on node i.
func (c *Cluster) Create(i int, name string) state.Desc {
	c.T.Helper()
	d, created, err := c.Catalogs[i].Statements.CreateStream(c.Ctx, state.CreateRequest{Name: name})
	if err != nil || !created {
		c.T.Fatalf("create %q on n%d: created %v, %v", name, i+1, created, err)
	}
	return d
}

// Place creates stream s on some nodes, with entries that all of them have.
func (c *Cluster) Place(members []string, texts ...string) state.Desc {
	c.T.Helper()
	d, _, err := c.Catalogs[0].Statements.CreateStream(c.Ctx, state.CreateRequest{Name: "s", Members: members, Options: state.Options{Lease: state.LeaseMin}})
	if err != nil {
		c.T.Fatal(err)
	}
	c.Agree()
	c.Append(3, d, texts...)
	c.AwaitCopied(d.ID, d.Config, replication.EntryID(len(texts)))
	return d
}

// Move changes the members of a stream, and waits until that is complete.
func (c *Cluster) Move(name string, members ...string) state.Desc {
	c.T.Helper()
	d, err := c.Catalogs[0].Statements.AlterStream(c.Ctx, catalog.AlterRequest{Name: name, Place: &state.Placement{Members: members}})
	if err != nil {
		c.T.Fatal(err)
	}
	for d.Config.Old != nil {
		changed := c.Catalogs[0].Watch()
		if d, _ = c.Catalogs[0].Snapshot().Stream(name); d.Config.Old == nil {
			break
		}
		select {
		case <-changed:
		case <-c.Ctx.Done():
			c.T.Fatalf("the stream still has %v", d.Config)
		}
	}
	return d
}

// Append claims a stream on node i, appends texts and releases it.
func (c *Cluster) Append(i int, d state.Desc, texts ...string) {
	c.T.Helper()
	claim, err := c.Nodes[i].Engine.Claim(c.Ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Second})
	for _, text := range texts {
		if err != nil {
			break
		}
		done := make(chan error, 1)
		err = claim.Append(c.Ctx, engine.AppendRequest{Payloads: [][]byte{[]byte(text)}}, func(r engine.AppendResult) { done <- r.Err })
		if err == nil {
			err = <-done
		}
	}
	if err == nil {
		err = claim.Release(c.Ctx)
	}
	if err != nil {
		c.T.Fatal(err)
	}
}

// Read returns all entries of a stream as node i reads them. d may come from another node's catalog, so Read first
// waits until node i knows of d's last recovery. A real session needs no such wait: its own node stops using a replica
// that a recovery has made void before its catalog shows that recovery.
func (c *Cluster) Read(i int, d state.Desc) (texts []string) {
	c.T.Helper()
	c.Await("the node knows the recovery", func() bool { return c.Nodes[i].Engine.Recovered(d.ID) >= d.Config.Recovered })
	if _, err := c.Nodes[i].Engine.ReadPoint(c.Ctx, d.ID, d.Config); err != nil {
		c.T.Fatal(err)
	}
	scan, err := c.Nodes[i].Engine.Read(c.Ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config})
	if err != nil {
		c.T.Fatal(err)
	}
	defer scan.Close()
	for scan.Next(c.Ctx) {
		texts = append(texts, string(scan.Entry().Data))
	}
	if err := scan.Err(); err != nil {
		c.T.Fatal(err)
	}
	return texts
}

// WantEntries checks the entries of a stream as node i reads them.
func (c *Cluster) WantEntries(i int, d state.Desc, want ...string) {
	c.T.Helper()
	if got := c.Read(i, d); !slices.Equal(got, want) {
		c.T.Errorf("n%d reads %q, not %q", i+1, got, want)
	}
}

// TrimSystem makes changes on node i until all entries that the system stream had before the call are trimmed.
func (c *Cluster) TrimSystem(i int) {
	c.T.Helper()
	cat := c.Catalogs[i]
	for before, n := cat.Snapshot().Version(), 0; ; n++ {
		if b, _ := c.Nodes[i].Engine.Known(replication.SystemStream); b.First > before {
			return
		}
		name := fmt.Sprintf("%d after %d", n, before)
		c.Create(i, name)
		if _, err := cat.Statements.Drop(c.Ctx, catalog.DropRequest{Ref: state.Ref{Name: name}}); err != nil {
			c.T.Fatal(err)
		}
	}
}

// WantKind checks that err has the given kind, and returns err as an *engine.Error.
func WantKind(t testing.TB, err error, kind engine.Kind) *engine.Error {
	t.Helper()
	var e *engine.Error
	if !errors.As(err, &e) || e.Kind != kind {
		t.Fatalf("error %v, want kind %q", err, kind)
	}
	return e
}

// PlaceOnJoined lets n4 join a cluster of three founders, and creates stream s with one entry on that node alone.
func (c *Cluster) PlaceOnJoined() state.Desc {
	c.Join(3, 0)
	d := c.Place([]string{"n4"}, "kept")
	c.AwaitCatalogCopied()
	return d
}

// BeginRestore begins to restore a stream on node i, and writes n entries.
func (c *Cluster) BeginRestore(i int, name string, n int) *catalog.Restore {
	c.T.Helper()
	r, err := c.Catalogs[i].Statements.BeginRestore(c.Ctx, state.CreateRequest{Name: name}, nil)
	if err != nil {
		c.T.Fatal(err)
	}
	in, err := c.Nodes[i].Engine.Replicas.Import(r.ID, replication.Entry{})
	if err != nil {
		c.T.Fatal(err)
	}
	var chain replication.Chain
	for id := range n {
		e := replication.Entry{ID: replication.EntryID(id + 1), Term: 5, AppendedAt: 1, GroupEnd: true, Data: fmt.Append(nil, id)}
		e.Seal(chain)
		chain = e.Chain
		if err := in.Add(c.Ctx, e); err != nil {
			c.T.Fatal(err)
		}
	}
	if err := in.Finish(c.Ctx, 0); err != nil {
		c.T.Fatal(err)
	}
	return r
}

// SkipIDs ages the catalog through node i, as if its changes had used up the ids up to last.
func (c *Cluster) SkipIDs(i int, last replication.StreamID) {
	c.T.Helper()
	if _, err := c.Catalogs[i].Propose(c.Ctx, "alter", &state.IDsSkipped{UpTo: last}); err != nil {
		c.T.Fatal(err)
	}
}
