package catalogtest

import (
	"fmt"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// Await polls until the given condition holds.
func (c *Cluster) Await(what string, is func() bool) {
	c.T.Helper()
	for !is() {
		if !backoff.Sleep(c.Ctx, time.Millisecond) {
			c.T.Fatalf("not in time: %s", what)
		}
	}
}

// Agree waits until all running nodes have the same catalog.
func (c *Cluster) Agree() *state.Snapshot {
	c.T.Helper()
	for _, cat := range c.Catalogs {
		if cat != nil {
			<-cat.Announced() // otherwise a node may not have announced itself yet
		}
	}
	var first *state.Snapshot
	for i, cat := range c.Catalogs {
		if cat == nil {
			continue
		}
		s, err := cat.Refresh(c.Ctx)
		if err != nil {
			c.T.Fatal(err)
		}
		if first == nil {
			first = s
			continue
		}
		if a, b := Describe(first), Describe(s); a != b {
			if s.Version() > first.Version() { // the nodes have made a change of their own meanwhile
				return c.Agree()
			}
			c.T.Fatalf("the catalog of n%d is\n%s\nnot\n%s", i+1, b, a)
		}
	}
	return first
}

// Describe lists the streams and nodes of a snapshot.
func Describe(s *state.Snapshot) string {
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

// AwaitCopied waits until all replicas of a stream have its entries up to last. A replica that is behind may skip
// entries and fetch them later. If a test destroyed the other replicas before that, the entries would be lost.
func (c *Cluster) AwaitCopied(id replication.StreamID, config replication.Configuration, last replication.EntryID) {
	c.T.Helper()
	c.Await("copies of everything", func() bool {
		reports := c.Nodes[3].Engine.Reports(c.Ctx, id, config)
		for _, r := range reports {
			if r.Status.Flush < last || r.Status.Missing > 0 {
				return false
			}
		}
		for _, n := range c.Nodes {
			// A recovery would undo a CREATE whose commit the replica has not stored.
			if id == replication.SystemStream && config.Has(n.Peer.ID) {
				if log, _, err := n.Store.Load(id); err != nil || log.Commit < last {
					return false
				}
			}
		}
		return len(reports) == len(config.Members)
	})
}

// AwaitCatalogCopied waits until all members of the system stream have all changes.
func (c *Cluster) AwaitCatalogCopied() {
	s := c.Agree()
	c.AwaitCopied(replication.SystemStream, s.System(), s.Version())
}

// AwaitComplete waits until a stream has all its members, and node i knows that they are complete.
func (c *Cluster) AwaitComplete(i int, name string, members int) (d state.Desc) {
	c.T.Helper()
	c.Await("complete members", func() bool {
		d, _ = c.Catalogs[i].Snapshot().Stream(name)
		return d.Config.Old == nil && len(d.Config.Members) == members && !d.Backfill.Open && !d.IsRecovering()
	})
	return d
}
