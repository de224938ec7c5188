package pgfront_test

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/walle-log/walle/engine/enginetest"
)

// A program that creates thousands of streams and prepares a statement for each must not keep a catalog for each.
func TestPreparedKeepsNoCatalog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM a", "PREPARE p AS INSERT INTO a (data) VALUES ($1)")
		old := weak.Make(s.catalogs[0].Snapshot())
		exec(t, conn, "CREATE STREAM b", "CREATE STREAM c")
		<-time.After(time.Minute) // until the node has saved the catalog
		runtime.GC()
		if old.Value() != nil {
			t.Error("the old catalog is still in memory")
		}
	})
}
