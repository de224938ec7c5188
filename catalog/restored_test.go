package catalog_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// wantGone waits until a node has deleted its replica of a stream.
func wantGone(f *catalogtest.Cluster, i int, id replication.StreamID) {
	f.T.Helper()
	for tick := time.NewTicker(time.Millisecond); f.Nodes[i].Engine.Replicas.Hosts(id); {
		select {
		case <-tick.C:
		case <-f.Ctx.Done():
			f.T.Fatalf("n%d still has stream %d", i+1, id)
		}
	}
}

// What a restore leaves when it fails, or when its node crashes, must disappear. Its name must be free.
func TestRestoreLeavesNothing(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.New(t, 3)
		f.Agree()
		r := f.BeginRestore(0, "s", 10)
		r.Abandon()
		wantGone(f, 0, r.ID)
		_, err := r.Finish(f.Ctx)
		catalogtest.WantKind(t, err, engine.KindNoStream)

		r = f.BeginRestore(0, "s", 10)
		f.Kill(0)
		f.Start(0)
		wantGone(f, 0, r.ID)

		r = f.BeginRestore(0, "s", 10)
		f.Create(1, "s") // in the meantime
		_, err = r.Finish(f.Ctx)
		catalogtest.WantKind(t, err, engine.KindExists)
		r.Abandon()
		wantGone(f, 0, r.ID)
		if s := f.Agree(); s.Len() != 1 {
			t.Fatalf("there are %d streams", s.Len())
		}
	})
}
