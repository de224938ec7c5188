package archiver_test

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
)

// A stream that only the archive has must be found, however many changes the catalog has missed before its creation.
func TestRecoveryFindsRecordBeyondGap(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.settle()
		f.Kill(0)
		f.SkipIDs(f.at, 5*state.RecoveryGap)
		statements := f.Catalogs[f.at].Statements
		_, err := statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		late, _, err := statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n2", "n3"}})
		f.must(err)
		f.evict(10)
		f.settle()
		f.recoverOnFirst()
		f.WantEntries(0, f.AwaitComplete(0, fmt.Sprint("lost_and_found_", late.ID), 1), f.texts...)
		if next := f.Create(0, "next"); next.ID <= late.ID {
			t.Errorf("stream %d follows %d", next.ID, late.ID)
		}
	})
}
