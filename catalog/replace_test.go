package catalog_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// join admits node i through another one, and opens its catalog.
func (f *fixture) join(i, through int) {
	f.t.Helper()
	n := f.Nodes[i].Peer
	if err := f.catalogs[through].Admit(f.ctx, state.Node{ID: n.ID, Name: n.Name, PeerAddr: n.Addr}); err != nil {
		f.t.Fatal(err)
	}
	f.open(i)
	select {
	case <-f.catalogs[i].Announced():
	case <-f.ctx.Done():
		f.t.Fatalf("n%d cannot read the catalog", i+1)
	}
}

// drain empties node i, drops it, and stops it.
func (f *fixture) drain(i, through int) {
	f.t.Helper()
	c, name := f.catalogs[through], f.Nodes[i].Peer.Name
	if _, err := c.ChangeNode(f.ctx, name, state.NodeDraining, false); err != nil {
		f.t.Fatal(err)
	}
	for {
		changed := c.Watch()
		_, err := c.ChangeNode(f.ctx, name, state.NodeDropped, false)
		if err == nil {
			break
		}
		wantKind(f.t, err, engine.KindNodeInUse) // it has replicas still
		<-changed
	}
	f.kill(i)
}

// A node must be able to join when the members of the system stream have changed, and also when all
// founders have left the cluster, and the first entries of the system stream are trimmed.
func TestReplaceAllNodes(t *testing.T) {
	t.Parallel()
	f := foundedBy(t, 7, 3, 4)
	f.create(0, "first")
	for old := range 3 {
		f.trim(old)
		f.join(old+3, old)
		f.drain(old, old+3)
	}
	f.join(6, 3)
	if _, ok := f.agree().Stream("first"); !ok {
		t.Fatal("the stream is lost")
	}
}
