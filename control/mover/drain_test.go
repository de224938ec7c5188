package mover_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// drain empties node i, drops it, and stops it.
func drain(f *catalogtest.Cluster, i, through int) {
	f.T.Helper()
	c, name := f.Catalogs[through], f.Nodes[i].Peer.Name
	if _, err := c.Statements.ChangeNode(f.Ctx, name, state.NodeDraining, false); err != nil {
		f.T.Fatal(err)
	}
	for {
		changed := c.Watch()
		_, err := c.Statements.ChangeNode(f.Ctx, name, state.NodeDropped, false)
		if err == nil {
			break
		}
		catalogtest.WantKind(f.T, err, engine.KindNodeInUse) // it has replicas still
		<-changed
	}
	f.Kill(i)
}

// A node must be able to join when the members of the system stream have changed, and also when all
// founders have left the cluster, and the first entries of the system stream are trimmed.
func TestReplaceAllNodes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 7, 3, 4)
		f.Create(0, "first")
		for old := range 3 {
			f.TrimSystem(old)
			f.Join(old+3, old)
			drain(f, old, old+3)
		}
		f.Join(6, 3)
		if _, ok := f.Agree().Stream("first"); !ok {
			t.Fatal("the stream is lost")
		}
	})
}
