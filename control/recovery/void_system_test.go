package recovery_test

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A remaining node keeps a void copy of the system stream, which is longer than the recovered one. Neither a restart
// nor a second recovery may continue the catalog with its changes.
func TestVoidCatalogIsNotRead(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		copied := func() {
			s := f.Agree()
			f.Await("the commit on n1 and n2", func() bool {
				reports := f.Nodes[1].Engine.Reports(f.Ctx, replication.SystemStream, s.System())
				first, runs := reports[f.Nodes[0].Peer.ID]
				return (!runs || first.Status.Commit >= s.Version()) && reports[f.Nodes[1].Peer.ID].Status.Commit >= s.Version()
			})
		}
		wantRecovered := func(when string) {
			s := f.Agree()
			_, undone := s.Stream("undone19")
			if _, kept := s.Stream("kept"); undone || !kept {
				t.Fatalf("%s, the catalog is\n%s", when, catalogtest.Describe(s))
			}
		}
		copied()
		f.Kill(0)
		for i := range 20 {
			f.Create(1, fmt.Sprint("undone", i))
		}
		copied()
		for i := 1; i < 5; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 2, 3, 4)
		f.Open(0)
		f.Agree()
		if err := f.Catalogs[0].Statements.SizeSystem(f.Ctx, 1); err != nil {
			t.Fatal(err)
		}
		f.Start(1)
		f.Create(0, "kept")
		wantRecovered("after the recovery")

		f.Kill(1)
		f.Start(1)
		wantRecovered("after a restart")

		f.Kill(0)
		f.Kill(1)
		f.Nodes[1].Start()
		s, err := catalog.Inspect(f.Nodes[1].Store, f.Nodes[1].Store, nil)
		if err != nil || s.Len() != 1 {
			t.Fatalf("the data directory has the catalog\n%s\n%v", catalogtest.Describe(s), err)
		}
		f.Nodes[1].Stop()
		f.RecoverOn(1, 0)
		f.Nodes[1].Stop() // its replica has changed on the disk
		f.Start(1)
		wantRecovered("after a second recovery")
	})
}
