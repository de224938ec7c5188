package catalog_test

import (
	"crypto/rand"
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A few large changes must be saved and trimmed like many small ones, or any role could fill the disks.
func TestTrimByBytes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 3, 0, 0)
		f.Founders, f.KeepBytes = 3, 100_000
		for i := range 3 {
			f.Open(i)
		}
		f.Agree()
		f.Kill(2)
		for n := 0; ; n++ {
			if b, _ := f.Nodes[0].Engine.Known(replication.SystemStream); b.First > 5 {
				break
			}
			if n == 500 {
				t.Fatal("the log is not trimmed")
			}
			note := "app.note="
			for len(note) < 30_000 {
				note += rand.Text()
			}
			if _, err := f.Catalogs[0].Statements.ChangeRights(f.Ctx, rights.Bootstrap, func(e *rights.Edit) error { return e.SetRole("walle", note) }); err != nil {
				t.Fatal(err)
			}
		}
		f.Start(2)
		f.Agree()
	})
}
